package io.aitta.redis.lua;

import java.util.HexFormat;
import java.util.Map;
import java.util.Random;
import java.util.function.IntBinaryOperator;

/** The {@code bit} library and {@code math.random}. The random generator gets a new seed before each script. */
final class NumberLibrary {
    /** The multiplier of rand48, with which {@link Random#setSeed} scrambles its argument. */
    private static final long MULTIPLIER = 0x5DEECE66DL;

    /** The same generator as Redis's rand48, so that a script that sets a seed gets the same numbers. */
    private final Random random = new Random();

    void seed(long seed) {
        random.setSeed(seed);
    }

    void register(Map<String, LuaFunction> functions) {
        functions.put("bit.tobit", stack -> stack.push(bits(stack, 1)));
        functions.put("bit.bnot", stack -> stack.push(~bits(stack, 1)));
        functions.put("bit.bswap", stack -> stack.push(Integer.reverseBytes(bits(stack, 1))));
        functions.put("bit.band", stack -> fold(stack, stack.size(), (a, b) -> a & b));
        functions.put("bit.bor", stack -> fold(stack, stack.size(), (a, b) -> a | b));
        functions.put("bit.bxor", stack -> fold(stack, stack.size(), (a, b) -> a ^ b));
        functions.put("bit.lshift", stack -> fold(stack, 2, (a, b) -> a << b));
        functions.put("bit.rshift", stack -> fold(stack, 2, (a, b) -> a >>> b));
        functions.put("bit.arshift", stack -> fold(stack, 2, (a, b) -> a >> b));
        functions.put("bit.rol", stack -> fold(stack, 2, Integer::rotateLeft));
        functions.put("bit.ror", stack -> fold(stack, 2, Integer::rotateRight));
        functions.put("bit.tohex", NumberLibrary::toHex);
        functions.put("math.random", this::random);
        functions.put("math.randomseed", stack -> {
            random.setSeed(((long) stack.number(1) << 16 | 0x330E) ^ MULTIPLIER);
            return 0;
        });
    }

    private static int bits(LuaStack stack, int index) {
        return (int) (long) Math.rint(stack.number(index));
    }

    private static int fold(LuaStack stack, int operands, IntBinaryOperator operator) {
        int result = bits(stack, 1);
        for (int i = 2; i <= operands; i++) {
            result = operator.applyAsInt(result, bits(stack, i));
        }
        return stack.push(result);
    }

    private static int toHex(LuaStack stack) {
        long digits = stack.integer(2, 8);
        var format = digits < 0 ? HexFormat.of().withUpperCase() : HexFormat.of();
        return stack.push(format.toHexDigits(bits(stack, 1), (int) Math.min(8, Math.abs(digits))));
    }

    private int random(LuaStack stack) {
        double fraction = (double) ((random.nextInt() >>> 1) % Integer.MAX_VALUE) / Integer.MAX_VALUE;
        int bounds = stack.size();
        if (bounds == 0) {
            return stack.push(fraction);
        } else if (bounds > 2) {
            throw new LuaError("wrong number of arguments");
        }
        long min = bounds == 1 ? 1 : (int) stack.number(1);
        long max = (int) stack.number(bounds);
        if (min > max) {
            throw stack.badArgument(bounds, "interval is empty");
        }
        return stack.push(Math.floor(fraction * (max - min + 1)) + min);
    }
}
