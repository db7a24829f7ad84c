package io.aitta.lua;

/** Builds a Lua string on the Java heap, within the limit. Each character is a byte. */
final class Buffer {
    private final StringBuilder text = new StringBuilder();

    Buffer add(int oneByte) {
        Limits.checkBuffer(text.length() + 1);
        text.append((char) (oneByte & 0xff));
        return this;
    }

    Buffer add(String bytes) {
        Limits.checkBuffer(text.length() + bytes.length());
        text.append(bytes);
        return this;
    }

    /** Adds an integer of at most 8 bytes. */
    void add(long number, int size, boolean isBigEndian) {
        for (int i = 0; i < size; i++) {
            add((int) (number >> 8 * (isBigEndian ? size - 1 - i : i)));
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
