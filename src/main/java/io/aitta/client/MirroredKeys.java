package io.aitta.client;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.WatchResponse;
import java.util.ArrayList;
import java.util.List;
import java.util.NavigableMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * The keys that a watch with a listing has reported. Events take effect only with the next token, which never falls into a
 * partition's part of a transaction. A broken stream resumes from that token, so no event is applied twice. Not thread-safe.
 */
final class MirroredKeys {
    private NavigableMap<ByteString, ByteString> values = noKeys();
    /** Null unless a listing is in progress. */
    private @Nullable NavigableMap<ByteString, ByteString> listed = noKeys();

    private final List<Event> pending = new ArrayList<>();
    /** Empty if the next stream begins a listing. */
    private ByteString token = ByteString.EMPTY;

    private static NavigableMap<ByteString, ByteString> noKeys() {
        return new TreeMap<>(ByteString.unsignedLexicographicalComparator());
    }

    /** The last complete listing, with the changes since. Not a copy. */
    NavigableMap<ByteString, ByteString> values() {
        return values;
    }

    boolean isListing() {
        return listed != null;
    }

    boolean hasToken() {
        return !token.isEmpty();
    }

    void listAgain() {
        token = ByteString.EMPTY;
        listed = noKeys();
    }

    /** Returns the token for a new stream. */
    ByteString resume() {
        pending.clear();
        return token;
    }

    /**
     * Returns whether the {@link #values} have changed.
     *
     * @param response has only events of known kinds
     */
    boolean receive(WatchResponse response) {
        pending.addAll(response.getEventsList());
        if (response.getToken().isEmpty()) {
            return false;
        }
        token = response.getToken();
        boolean hasChanged = false;
        for (Event event : pending) {
            hasChanged |= listed == null ? apply(event) : list(event, listed);
        }
        pending.clear();
        return hasChanged;
    }

    private boolean list(Event event, NavigableMap<ByteString, ByteString> listing) {
        if (event.getKind() == Event.Kind.KIND_LISTED) {
            listing.put(event.getKey(), event.getValue());
            return false;
        }
        boolean hasChanged = !listing.equals(values);
        values = listing;
        listed = null;
        return hasChanged;
    }

    private boolean apply(Event event) {
        var change = Change.of(event);
        ByteString key = change.key();
        return switch (change.kind()) {
            case SET, FIELDS_CHANGED -> put(key, change.value());
            case PATCHED ->
                put(
                        key,
                        event.getIsLargeBitmap()
                                ? ByteString.EMPTY
                                : change.patch(values.getOrDefault(key, ByteString.EMPTY)));
            case DELETE, EXPIRED -> values.remove(key) != null;
            case RANGE_DELETED ->
                (change.to().isEmpty() ? values.tailMap(key) : values.subMap(key, change.to()))
                        .keySet()
                        .removeIf(change::affects);
            case EXPIRY_CHANGED -> false;
            case LISTED, END_OF_LISTING, OTHER ->
                throw new IllegalStateException("an event of the kind " + event.getKind() + " after a listing");
        };
    }

    private boolean put(ByteString key, ByteString value) {
        return !value.equals(values.put(key, value));
    }
}
