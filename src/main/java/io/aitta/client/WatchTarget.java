package io.aitta.client;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.WatchRequest;
import org.jspecify.annotations.Nullable;

/** The part of a table that is watched. Immutable. */
public final class WatchTarget {
    private static final WatchTarget TABLE = new WatchTarget(false, ByteString.EMPTY);

    private final boolean isKey;
    private final ByteString name;

    private WatchTarget(boolean isKey, ByteString name) {
        this.isKey = isKey;
        this.name = name;
    }

    /** One key. */
    public static WatchTarget key(ByteString key) {
        return new WatchTarget(true, key);
    }

    /** One key, as text. */
    public static WatchTarget key(String key) {
        return key(Utf8.encode(key));
    }

    /**
     * All keys that start with these bytes. A prefix with a whole hash tag, such as {@code user:{42}:}, costs least:
     * only one partition is watched.
     */
    public static WatchTarget prefix(ByteString prefix) {
        return new WatchTarget(false, prefix);
    }

    /** All keys that start with this text. See {@link #prefix(ByteString)}. */
    public static WatchTarget prefix(String prefix) {
        return prefix(Utf8.encode(prefix));
    }

    /** All keys of the table. */
    public static WatchTarget table() {
        return TABLE;
    }

    WatchRequest.Builder request(String table) {
        var request = WatchRequest.newBuilder().setTable(table);
        return isKey ? request.setKey(name) : request.setPrefix(name);
    }

    /** The routing target for the watched key; null for a prefix or a whole table. */
    Router.@Nullable Place place(String table) {
        return isKey ? new Router.Place(table, name.toByteArray()) : null;
    }

    @Override
    public String toString() {
        return isKey ? "key " + name : name.isEmpty() ? "table" : "prefix " + name;
    }
}
