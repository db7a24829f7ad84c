package io.aitta.redis.lua;

/** Builds a Lua string on the Java heap, within the script's {@link Limits}. Each character stands for one byte. */
final class Buffer {
    private static final int INCREMENT_BYTES = 64 << 10;

    private final StringBuilder text = new StringBuilder();
    private final Limits limits;
    private int reservedBytes = INCREMENT_BYTES;

    Buffer(Limits limits) {
        this.limits = limits;
    }

    Buffer add(int oneByte) {
        reserve(text.length() + 1);
        text.append((char) (oneByte & 0xff));
        return this;
    }

    Buffer add(String bytes) {
        reserve(text.length() + bytes.length());
        text.append(bytes);
        return this;
    }

    /** Adds an integer of at most 8 bytes. */
    void add(long number, int size, boolean isBigEndian) {
        for (int i = 0; i < size; i++) {
            add((int) (number >> 8 * (isBigEndian ? size - 1 - i : i)));
        }
    }

    private void reserve(int bytes) {
        if (bytes > reservedBytes) {
            reservedBytes = (bytes + INCREMENT_BYTES - 1) / INCREMENT_BYTES * INCREMENT_BYTES;
            limits.reserveBuffer(reservedBytes);
        }
    }

    int size() {
        return text.length();
    }

    @Override
    public String toString() {
        return text.toString();
    }
}
