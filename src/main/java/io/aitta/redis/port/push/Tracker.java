package io.aitta.redis.port.push;

import com.google.common.collect.HashMultiset;
import com.google.common.collect.Multiset;
import com.google.protobuf.ByteString;
import io.aitta.api.MemoryBudget.Reservation;
import io.aitta.api.RoutingTable;
import io.aitta.api.TableRoutes;
import io.aitta.common.NumberedDatabases;
import io.aitta.platform.security.Role;
import io.aitta.redis.commands.RedisException;
import java.util.HashSet;
import java.util.List;
import java.util.NavigableSet;
import java.util.Set;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;

/** One connection's state from CLIENT TRACKING ON until OFF. Guarded by {@link Tracking}, unless stated otherwise. */
public final class Tracker {
    private static final int PREFIX_OVERHEAD_BYTES = 128;

    /** Which keys are tracked. */
    public enum Mode {
        /** The keys of all reads. */
        DEFAULT,
        /** Only the keys of a read that follows CLIENT CACHING YES. */
        OPTIN,
        /** The keys of all reads, except a read that follows CLIENT CACHING NO. */
        OPTOUT,
        /** All keys that start with one of the client's prefixes, whether or not the client has read them. */
        BCAST
    }

    final Recipient client;
    public final Mode mode;
    final Reservation memory;
    /** The keys that the client may have cached. Empty in BCAST mode. */
    final Set<ByteString> keys = new HashSet<>();
    /** The key prefixes of BCAST mode. No prefix starts with another one. Only the connection's thread changes them. */
    final NavigableSet<ByteString> prefixes = new TreeSet<>(ByteString.unsignedLexicographicalComparator());

    /** Gets the invalidations: the client itself, unless it has chosen another with REDIRECT. */
    @SuppressWarnings("NullAway.Init") // Tracking.start sets it.
    volatile Recipient receiver;
    /** The client id that was given with REDIRECT; 0 without REDIRECT. */
    private volatile long redirectId;
    /** Whether an invalidation was lost because the receiver had disconnected. */
    private volatile boolean isRedirectBroken;
    /** Whether CLIENT CACHING applies to the next command. Confined to the connection's thread. */
    private boolean hasCachingChoice;

    /** The keys of reads whose replies are not written yet. Their memory is charged to the commands that read them. */
    private final Multiset<ByteString> reading = HashMultiset.create();
    /**
     * The keys in {@link #reading} whose replies may be stale, usually because an invalidation has overtaken the reply.
     * They are invalidated again after the reply is written.
     */
    private final Set<ByteString> overtaken = new HashSet<>();
    /** In BCAST mode, the names of all tables that this tracker has covered so far. */
    private final Set<String> tableNames = new HashSet<>();

    private boolean isClosed;

    public Tracker(Recipient client, Mode mode) {
        this.client = client;
        this.mode = mode;
        memory = client.trackingMemory();
    }

    public long redirectId() {
        return redirectId;
    }

    public boolean isRedirectBroken() {
        return isRedirectBroken;
    }

    /** @param id the client id that was given with REDIRECT; 0 without REDIRECT */
    public void setRedirect(long id) {
        redirectId = id;
        isRedirectBroken = false;
    }

    /** A copy of the key prefixes of BCAST mode. Call this on the connection's thread. */
    public List<ByteString> prefixes() {
        return List.copyOf(prefixes);
    }

    public boolean hasCachingChoice() {
        return hasCachingChoice;
    }

    public void setHasCachingChoice(boolean hasCachingChoice) {
        this.hasCachingChoice = hasCachingChoice;
    }

    public boolean tracksNextRead() {
        return mode == Mode.OPTIN ? hasCachingChoice : !hasCachingChoice;
    }

    /**
     * The tables to follow even before the client reads from them. Normally that is only the selected table. In BCAST
     * mode it includes the tables that were selected earlier, and a numbered database stands for all of them.
     */
    List<TableRoutes> wantedTables(RoutingTable routing) {
        String selected = client.table();
        if (mode == Mode.BCAST) {
            tableNames.addAll(
                    NumberedDatabases.TABLES.contains(selected) ? NumberedDatabases.TABLES : List.of(selected));
        }
        return (mode == Mode.BCAST ? tableNames : Set.of(selected))
                .stream()
                        .filter(table -> routing.hasTable(table)
                                && !client.keys(Role.READ_ONLY, table).isEmpty())
                        .map(routing::table)
                        .toList();
    }

    /** @throws RedisException if one prefix would begin with another; then none is added */
    void addPrefixes(List<ByteString> more) {
        var added = new TreeSet<ByteString>(prefixes.comparator());
        for (var prefix : more) {
            var existing = overlapIn(prefixes, prefix);
            if (existing != null && !existing.equals(prefix)) {
                throw overlap(prefix, "an existing", existing);
            }
            var provided = overlapIn(added, prefix);
            if (provided != null && !provided.equals(prefix)) {
                throw overlap(provided, "another provided", prefix);
            }
            if (existing == null) {
                added.add(prefix);
            }
        }
        memory.require(added.stream()
                .mapToLong(prefix -> prefix.size() + PREFIX_OVERHEAD_BYTES)
                .sum());
        prefixes.addAll(added);
    }

    private static @Nullable ByteString overlapIn(NavigableSet<ByteString> all, ByteString prefix) {
        var shorter = all.floor(prefix);
        if (shorter != null && prefix.startsWith(shorter)) {
            return shorter;
        }
        var longer = all.ceiling(prefix);
        return longer != null && longer.startsWith(prefix) ? longer : null;
    }

    private static RedisException overlap(ByteString prefix, String kind, ByteString other) {
        return new RedisException("ERR Prefix '" + prefix.toStringUtf8() + "' overlaps with " + kind + " prefix '"
                + other.toStringUtf8() + "'. Prefixes for a single client must not overlap.");
    }

    boolean hasPrefixOf(ByteString key) {
        var prefix = prefixes.floor(key);
        return prefix != null && key.startsWith(prefix);
    }

    /**
     * Records that a read of these keys is starting.
     *
     * @param isFollowed whether the table's feed has started, so that later changes of the keys will be noticed. If
     *     not, the keys are invalidated right after the reply, so that the client does not keep them cached
     */
    void beginRead(List<ByteString> read, boolean isFollowed) {
        reading.addAll(read);
        if (!isFollowed) {
            overtaken.addAll(read);
        }
    }

    /** Called when the reply to a read is written. Invalidates its keys again if the reply may be stale. */
    void endRead(List<ByteString> read) {
        for (var key : read) {
            boolean isLast = reading.remove(key, 1) == 1;
            if ((isLast ? overtaken.remove(key) : overtaken.contains(key)) && canSend()) {
                receiver.outbox.invalidate(key);
            }
        }
    }

    void invalidate(ByteString key) {
        if (reading.contains(key)) {
            overtaken.add(key);
        }
        if (canSend()) {
            receiver.outbox.invalidate(key);
        }
    }

    void invalidateAll() {
        overtaken.addAll(reading.elementSet());
        if (canSend()) {
            receiver.outbox.invalidateAll();
        }
    }

    private boolean canSend() {
        if (!isClosed && receiver.isGone() && !isRedirectBroken) {
            isRedirectBroken = true;
            client.outbox.push(Invalidations.redirectBroken(receiver.id), 0);
        }
        return !isClosed && !receiver.isGone();
    }

    void close() {
        isClosed = true;
        memory.resize(0);
    }
}
