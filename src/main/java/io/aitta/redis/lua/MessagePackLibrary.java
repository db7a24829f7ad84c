package io.aitta.redis.lua;

import java.util.Map;

/** The {@code cmsgpack} library. The type bytes are those of the MessagePack specification. */
final class MessagePackLibrary {
    /**
     * Tables that are nested deeper are packed as nil, as in Redis. This also ends the recursion for a table that
     * contains itself.
     */
    private static final int MAX_PACK_DEPTH = 16;

    private static final int NIL = 0xc0;

    private final LuaStack stack;
    private final NativeString in;
    private int at;

    private MessagePackLibrary(LuaStack stack, int offset) {
        this.stack = stack;
        in = stack.view(1);
        at = offset;
        if (offset < 0 || offset > in.length()) {
            throw new LuaError("Start offset " + offset + " greater than input length " + in.length() + ".");
        }
    }

    static void register(Map<String, LuaFunction> functions) {
        functions.put("cmsgpack.pack", MessagePackLibrary::pack);
        functions.put("cmsgpack.unpack", stack -> new MessagePackLibrary(stack, 0).unpack(Integer.MAX_VALUE));
        functions.put("cmsgpack.unpack_one", stack -> unpackSome(stack, 1, stack.integer(2, 0)));
        functions.put("cmsgpack.unpack_limit", stack -> unpackSome(stack, (int) stack.number(2), stack.integer(3, 0)));
    }

    private static int pack(LuaStack stack) {
        if (stack.size() == 0) {
            throw stack.badArgument(0, "MessagePack pack needs input.");
        }
        var out = new Buffer(stack.limits);
        for (int i = 1; i <= stack.size(); i++) {
            stack.pushCopy(i);
            pack(stack, out, 0);
        }
        return stack.push(out.toString());
    }

    /** Pops the top value, and appends its encoding to {@code out}. */
    private static void pack(LuaStack stack, Buffer out, int depth) {
        switch (stack.type(-1)) {
            case BOOLEAN -> out.add(stack.isTrue(-1) ? 0xc3 : 0xc2);
            case NUMBER -> packNumber(stack.number(-1), out);
            case STRING -> {
                String text = stack.string(-1);
                if (text.length() < 32) {
                    out.add(0xa0 | text.length());
                } else {
                    packInteger(text.length(), 0xd9, 1, out);
                }
                out.add(text);
            }
            case TABLE -> packTable(stack, out, depth + 1);
            default -> out.add(NIL);
        }
        stack.pop();
    }

    private static void packNumber(double number, Buffer out) {
        boolean isInteger = number == (long) number && number < 0x1p63;
        if (isInteger && number >= -32 && number < 128) {
            out.add((int) number);
        } else if (isInteger) {
            packInteger((long) number, number < 0 ? 0xd0 : 0xcc, 1, out);
        } else if (number == (float) number) {
            out.add(0xca).add(Float.floatToRawIntBits((float) number), Float.BYTES, true);
        } else {
            out.add(0xcb).add(Double.doubleToRawLongBits(number), Double.BYTES, true);
        }
    }

    /**
     * Appends a type byte and an integer, in the smallest size from {@code size} bytes on that fits. {@code type} is
     * the type byte for {@code size}; in MessagePack, each following type byte stands for twice the size.
     */
    private static void packInteger(long number, int type, int size, Buffer out) {
        if (size == Long.BYTES || (number < 0 ? ~number << 1 : number) >>> 8 * size == 0) {
            out.add(type).add(number, size, true);
        } else {
            packInteger(number, type + 1, 2 * size, out);
        }
    }

    private static void packTable(LuaStack stack, Buffer out, int depth) {
        if (depth > MAX_PACK_DEPTH) {
            out.add(NIL);
            return;
        }
        stack.reserve(4);
        var shape = stack.shape();
        boolean isArray = shape.size() == shape.maxPosition();
        if (shape.size() < 16) {
            out.add((isArray ? 0x90 : 0x80) | shape.size());
        } else {
            packInteger(shape.size(), isArray ? 0xdc : 0xde, 2, out);
        }
        if (isArray) {
            for (int i = 1; i <= shape.size(); i++) {
                stack.get(i);
                pack(stack, out, depth);
            }
        } else {
            for (stack.pushNil(); stack.next(); ) {
                stack.pushCopy(-2);
                pack(stack, out, depth);
                pack(stack, out, depth);
            }
        }
    }

    /**
     * Unpacks at most {@code limit} values. The Lua results are the offset at which to continue (-1 at the end of the
     * input), followed by the values.
     */
    private static int unpackSome(LuaStack stack, int limit, int offset) {
        var reader = new MessagePackLibrary(stack, offset);
        int results = reader.unpack(limit) + stack.push(reader.at == reader.in.length() ? -1 : reader.at);
        stack.moveTo(-results);
        return results;
    }

    private int unpack(int limit) {
        int count = 0;
        for (; count < limit && at < in.length(); count++) {
            stack.reserve(2);
            pushValue(0);
        }
        return count;
    }

    private void pushValue(int depth) {
        int type = (int) unsigned(1);
        switch (type >> 4) {
            case 0x8, 0x9 -> pushTable(type >= 0x90, type & 0xf, depth);
            case 0xa, 0xb -> pushString(type & 0x1f);
            case 0xc, 0xd -> pushTagged(type, depth);
            default -> stack.push((byte) type);
        }
    }

    private void pushTagged(int type, int depth) {
        switch (type) {
            case NIL -> stack.pushNil();
            case 0xc2, 0xc3 -> stack.push(type == 0xc3);
            case 0xca -> stack.push(Float.intBitsToFloat((int) unsigned(Float.BYTES)));
            case 0xcb -> stack.push(Double.longBitsToDouble(unsigned(Double.BYTES)));
            case 0xcc, 0xcd, 0xce, 0xcf -> stack.pushUnsigned(unsigned(1 << (type - 0xcc)));
            case 0xd0, 0xd1, 0xd2, 0xd3 -> stack.push((double) signed(1 << (type - 0xd0)));
            case 0xd9, 0xda, 0xdb -> pushString(unsigned(1 << (type - 0xd9)));
            case 0xdc, 0xdd -> pushTable(true, unsigned(2 << (type - 0xdc)), depth);
            case 0xde, 0xdf -> pushTable(false, unsigned(2 << (type - 0xde)), depth);
            default -> throw new LuaError("Bad data format in input.");
        }
    }

    private void pushString(long length) {
        int from = take(length);
        stack.push(in.bytes(from, at));
    }

    private void pushTable(boolean isArray, long size, int depth) {
        if (depth == Limits.DEPTH) {
            throw new LuaError("Too many nested tables in input.");
        }
        stack.pushTable();
        for (int i = 1; i <= size; i++) {
            pushValue(depth + 1);
            if (isArray) {
                stack.set(i);
            } else {
                pushValue(depth + 1);
                stack.set();
            }
        }
    }

    private long unsigned(int size) {
        return in.integer(take(size), size, true, false);
    }

    private long signed(int size) {
        return in.integer(take(size), size, true, true);
    }

    /** Consumes bytes, and returns their offset. */
    private int take(long size) {
        if (size > in.length() - at) {
            throw new LuaError("Missing bytes in input.");
        }
        at += (int) size;
        return at - (int) size;
    }
}
