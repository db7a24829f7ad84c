package io.aitta.client;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.WatchRequest;
import org.jspecify.annotations.Nullable;

/** The part of a table that is watched. Immutable. */
public final class WatchTarget {
    private static final WatchTarget TABLE = new WatchTarget(false, ByteString.EMPTY, false);

    private final boolean isKey;
    private final ByteString name;
    private final boolean hasListing;

    private WatchTarget(boolean isKey, ByteString name, boolean hasListing) {
        this.isKey = isKey;
        this.name = name;
        this.hasListing = hasListing;
    }

    /** One key. */
    public static WatchTarget key(ByteString key) {
        return new WatchTarget(true, key, false);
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
        return new WatchTarget(false, prefix, false);
    }

    /** All keys that start with this text. See {@link #prefix(ByteString)}. */
    public static WatchTarget prefix(String prefix) {
        return prefix(Utf8.encode(prefix));
    }

    /** All keys of the table. */
    public static WatchTarget table() {
        return TABLE;
    }

    /**
     * Returns this target for a feed that begins with the keys that exist, in their order: a {@link Change.Kind#LISTED} for
     * each, and then one {@link Change.Kind#END_OF_LISTING}. These are one state of the table, and the changes that follow
     * are exactly those after it. A feed that resumes from a token continues its listing, for ten minutes from the
     * beginning, but begins no new one.
     */
    public WatchTarget withListing() {
        return new WatchTarget(isKey, name, true);
    }

    boolean hasListing() {
        return hasListing;
    }

    WatchRequest.Builder request(String table) {
        var request = WatchRequest.newBuilder().setTable(table).setList(hasListing);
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
