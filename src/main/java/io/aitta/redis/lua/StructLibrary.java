package io.aitta.redis.lua;

import java.util.Map;

/** The {@code struct} library, as on a little-endian 64-bit machine. An instance interprets one format string. */
final class StructLibrary {
    private final LuaStack stack;
    private final NativeString format;
    private int at;
    private boolean isBigEndian;
    private int alignment = 1;

    // The option character and the size in bytes of the current format item. The size is 0 if it depends on the data.
    private char option;
    private int size;

    private StructLibrary(LuaStack stack) {
        this.stack = stack;
        format = stack.view(1);
    }

    static void register(Map<String, LuaFunction> functions) {
        functions.put("struct.pack", stack -> new StructLibrary(stack).pack());
        functions.put("struct.unpack", stack -> new StructLibrary(stack).unpack());
        functions.put("struct.size", stack -> new StructLibrary(stack).totalSize());
    }

    private int pack() {
        var out = new Buffer(stack.limits);
        for (int argument = 2; nextItem(); argument += option == 'x' ? 0 : 1) {
            out.add(0, padding(out.size()), false);
            switch (option) {
                case 'x' -> out.add(0);
                case 's' -> out.add(stack.string(argument)).add(0);
                case 'c' -> {
                    var text = stack.view(argument);
                    if (text.length() < size) {
                        throw stack.badArgument(argument, "string too short");
                    }
                    out.add(text.substring(0, size == 0 ? text.length() : size));
                }
                default -> out.add(bitsOf(stack.number(argument)), size, isBigEndian);
            }
        }
        return stack.push(out.toString());
    }

    private long bitsOf(double number) {
        return switch (option) {
            case 'f' -> Float.floatToRawIntBits((float) number);
            case 'd' -> Double.doubleToRawLongBits(number);
            default -> (long) (number < 0x1p63 ? number : number - 0x1p64);
        };
    }

    private int unpack() {
        var data = stack.view(2);
        int start = stack.integer(3, 1);
        if (start < 1 || start > data.length() + 1) {
            throw stack.badArgument(3, start < 1 ? "offset must be 1 or greater" : "data string too short");
        }
        stack.resize(2);
        int offset = start - 1;
        for (; nextItem(); offset += size) {
            offset += padding(offset);
            size = size == 0 ? variableSize(data, offset) : size;
            if (size < 0 || size > data.length() - offset) {
                throw stack.badArgument(2, "data string too short");
            }
            stack.reserve(2);
            switch (option) {
                case 'x' -> {}
                case 's' -> stack.push(data.bytes(offset, offset + size - 1));
                case 'c' -> stack.push(data.bytes(offset, offset + size));
                case 'f' -> stack.push(Float.intBitsToFloat((int) data.integer(offset, size, isBigEndian, false)));
                case 'd' -> stack.push(Double.longBitsToDouble(data.integer(offset, size, isBigEndian, false)));
                case 'b', 'h', 'i', 'l' -> stack.push((double) data.integer(offset, size, isBigEndian, true));
                default -> stack.pushUnsigned(data.integer(offset, size, isBigEndian, false));
            }
        }
        stack.push(offset + 1);
        return stack.size() - 2;
    }

    private int variableSize(NativeString data, int offset) {
        if (option == 's') {
            int end = offset;
            while (data.at(end) != 0) {
                end++;
            }
            return end + 1 - offset;
        }
        if (stack.size() == 2 || !stack.isNumeric(-1)) {
            throw new LuaError("format 'c0' needs a previous size");
        }
        int previous = (int) stack.number(-1);
        stack.pop();
        return previous;
    }

    private int totalSize() {
        long total = 0;
        while (nextItem()) {
            if (size == 0) {
                throw stack.badArgument(1, "option '" + (option == 's' ? "s" : "c0") + "' has no fixed size");
            }
            total += padding(total) + size;
        }
        return stack.push((double) total);
    }

    private int padding(long offset) {
        return size == 0 || option == 'c' ? 0 : Math.floorMod(-offset, Math.min(size, alignment));
    }

    private boolean nextItem() {
        while (format.at(at) != 0) {
            stack.limits.check();
            option = format.at(at++);
            switch (option) {
                case ' ' -> {}
                case '<', '>' -> isBigEndian = option == '>';
                case '!' -> alignment = count(8, 1, Integer.MAX_VALUE);
                default -> {
                    size = itemSize();
                    return true;
                }
            }
        }
        return false;
    }

    private int itemSize() {
        return switch (option) {
            case 's' -> 0;
            case 'b', 'B', 'x' -> 1;
            case 'h', 'H' -> 2;
            case 'f' -> 4;
            case 'l', 'L', 'T', 'd' -> 8;
            case 'i', 'I' -> count(4, 1, Long.BYTES);
            case 'c' -> count(1, 0, Integer.MAX_VALUE);
            default -> throw stack.badArgument(1, "invalid format option '" + option + "'");
        };
    }

    /** Reads the number after an option in the format, such as the 4 in {@code i4}. */
    private int count(int ifMissing, int min, int max) {
        long count = Character.isDigit(format.at(at)) ? 0 : ifMissing;
        while (count <= max && Character.isDigit(format.at(at))) {
            count = 10 * count + format.at(at++) - '0';
        }
        if (count < min || count > max) {
            throw new LuaError("the size of option '" + option + "' must be " + min + " to " + max);
        }
        return (int) count;
    }
}
