package io.aitta.redis.lua;

import java.nio.charset.StandardCharsets;
import java.util.Objects;

/** A Lua string that is read in place. It is valid while the string is on the stack. */
record NativeString(long address, int length, Limits limits) {
    /** @param index from 0 up to and including the length, where Lua keeps a terminating zero */
    char at(int index) {
        return (char) (Native.getByte(address + Objects.checkIndex(index, length + 1)) & 0xff);
    }

    byte[] bytes(int from, int to) {
        Objects.checkFromToIndex(from, to, length);
        limits.reserveCopy(to - from);
        byte[] bytes = new byte[to - from];
        Native.read(address + from, bytes);
        return bytes;
    }

    String substring(int from, int to) {
        return new String(bytes(from, to), StandardCharsets.ISO_8859_1);
    }

    /** Reads an integer of at most 8 bytes. */
    long integer(int from, int size, boolean isBigEndian, boolean isSigned) {
        long number = 0;
        for (int i = 0; i < size; i++) {
            number = number << 8 | at(from + (isBigEndian ? i : size - 1 - i));
        }
        int unused = Long.SIZE - 8 * size;
        return isSigned ? number << unused >> unused : number;
    }
}
