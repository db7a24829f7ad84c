package io.aitta.client;

import com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;

/** A condition on a key. It is checked atomically with the write, so that no read is needed before it. Immutable. */
public final class Condition {
    private static final Condition ABSENT =
            new Condition(io.aitta.proto.v1.Condition.newBuilder().setExists(false));
    private static final Condition PRESENT =
            new Condition(io.aitta.proto.v1.Condition.newBuilder().setExists(true));

    private final io.aitta.proto.v1.Condition message;

    private Condition(io.aitta.proto.v1.Condition.Builder message) {
        this.message = message.build();
    }

    /** The key does not exist. */
    public static Condition absent() {
        return ABSENT;
    }

    /** The key exists. */
    public static Condition present() {
        return PRESENT;
    }

    /**
     * The key has this version.
     *
     * @param version a {@link VersionedValue#version}; 0 if the key has no value
     * @throws IllegalArgumentException if it is negative
     */
    public static Condition hasVersion(long version) {
        if (version < 0) {
            throw new IllegalArgumentException("a version cannot be " + version);
        }
        return new Condition(io.aitta.proto.v1.Condition.newBuilder().setVersion(version));
    }

    /** The key exists and has this value. */
    public static Condition hasValue(ByteString value) {
        return new Condition(io.aitta.proto.v1.Condition.newBuilder().setValue(value));
    }

    /** The key exists and has this value, encoded as UTF-8. */
    public static Condition hasValue(String value) {
        return hasValue(Utf8.encode(value));
    }

    io.aitta.proto.v1.Condition message() {
        return message;
    }

    @Override
    public boolean equals(@Nullable Object other) {
        return other instanceof Condition that && message.equals(that.message);
    }

    @Override
    public int hashCode() {
        return message.hashCode();
    }

    @Override
    public String toString() {
        return switch (message.getKindCase()) {
            case EXISTS -> message.getExists() ? "present" : "absent";
            case VERSION -> "has version " + message.getVersion();
            default -> "has a value of " + message.getValue().size() + " bytes";
        };
    }
}
