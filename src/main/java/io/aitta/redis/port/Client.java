package io.aitta.redis.port;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.aitta.api.MemoryBudget.Reservation;
import io.aitta.api.RoutingTable;
import io.aitta.api.TableRoutes;
import io.aitta.common.PartitionId;
import io.aitta.common.keys.KeyPrefixes;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.platform.security.AccessDenied;
import io.aitta.platform.security.Principal;
import io.aitta.platform.security.Role;
import io.aitta.platform.security.TlsConnection;
import io.aitta.proto.record.v1.Script;
import io.aitta.proto.record.v1.WatchedKey;
import io.aitta.redis.commands.Keys;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.port.push.Recipient;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * The state of one client connection. Only one thread at a time changes it; other threads may see slightly stale
 * values.
 */
public final class Client extends Recipient {
    public static final String DEFAULT_TABLE = "default";
    /** The heap overhead of a queued command, including its share of the transaction. */
    private static final int QUEUED_OVERHEAD_BYTES = 512;

    private static final int WATCHED_OVERHEAD_BYTES = 192;

    /**
     * A key that the client watches with WATCH.
     *
     * @param table the id of the table's first partition, which differs if the table is dropped and created again
     */
    record Watched(PartitionId table, ByteString key) {}

    /**
     * The modes of CLIENT REPLY. SKIP suppresses the reply to CLIENT REPLY SKIP itself. The mode then becomes
     * SKIP_NEXT, which suppresses the reply to the following command.
     */
    enum ReplyMode {
        ON,
        OFF,
        SKIP,
        SKIP_NEXT
    }

    public final String address;
    public final String localAddress;
    /** Whether replies that name nodes (MOVED, CLUSTER, SENTINEL) use their external addresses, if they have any. */
    public final boolean isExternal;
    /** Whether the client is connected to a Sentinel port instead of a Redis port. */
    public final boolean isOnSentinelPort;

    private final long connectedNanos = System.nanoTime();

    /** The command that began most recently; null before the client's first command. */
    @Nullable
    Command lastCommand;

    long lastCommandNanos = System.nanoTime();
    ReplyMode replyMode = ReplyMode.ON;
    /** The blocking command that is running; null if there is none. See also {@link #blockedBy}. */
    volatile @Nullable Waiter waiter;

    String name = "";
    String library = "";
    String libraryVersion = "";
    /** The protocol version: 2 or 3. */
    int protocol = 2;

    String table = DEFAULT_TABLE;
    /** The user as whom the client has authenticated; null until it has. */
    volatile @Nullable Principal caller;
    /** Null if the connection is not encrypted. */
    @Nullable
    TlsConnection tls;

    /** The consistency of the client's reads. */
    ReadLevel readLevel = ReadLevel.STRONG;
    /** Whether the client has sent a command that only Redis Cluster clients use. It can then follow MOVED replies. */
    boolean followsRedirects;

    RoutingEvidence routingEvidence = new RoutingEvidence();
    // The counters of CLIENT LIST. Only the connection's thread writes them.
    volatile long commands;
    volatile long bytesIn;
    volatile long bytesOut;

    /** Whether the client has sent a write or a script since INFO last counted keys for it. */
    boolean mayHaveWritten;

    /**
     * The routes with which commands are planned; null means the node's newest routes. They do not change while fragments
     * are queued, so that all fragments on a key share a {@link PartitionQueue}, even if the key's partition splits.
     */
    @Nullable
    RoutingTable routes;

    boolean isClosing;
    /** Whether the connection is closed. */
    volatile boolean isGone;
    /** Accounts for the reply data that the running {@link Plan.Async} collects. Any thread may add to it. */
    Reservation collected = Reservation.NONE;

    /** The commands that were queued since MULTI; null outside a transaction. */
    private @Nullable List<Request> queued;

    /** The size of the queued commands in memory. */
    private int queuedBytes;

    private final Set<Script> queuedScripts = Collections.newSetFromMap(new IdentityHashMap<>(2));
    private boolean hasFailed;
    private final Map<Watched, WatchedKey> watched = new LinkedHashMap<>();
    private long watchedBytes;
    private boolean hasWatchFailed;

    Client(long id, String address, String localAddress, boolean isExternal, boolean isOnSentinelPort) {
        super(id, address);
        this.address = address;
        this.localAddress = localAddress;
        this.isExternal = isExternal;
        this.isOnSentinelPort = isOnSentinelPort;
    }

    public @Nullable Waiter waiter() {
        return waiter;
    }

    /** Returns {@link #mayHaveWritten}, and resets it. */
    public boolean takeMayHaveWritten() {
        boolean result = mayHaveWritten;
        mayHaveWritten = false;
        return result;
    }

    public boolean isResp3() {
        return protocol >= 3;
    }

    public String name() {
        return name;
    }

    /** Whether the client has sent neither its own name nor that of its library. */
    public boolean isAnonymous() {
        return name.isEmpty() && library.isEmpty();
    }

    @Override
    public String table() {
        return table;
    }

    public @Nullable Principal caller() {
        return caller;
    }

    /** The caller, for a command that only an authenticated client may run. */
    public Principal authenticatedCaller() {
        return requireNonNull(caller, "the client has not authenticated");
    }

    public ReadLevel readLevel() {
        return readLevel;
    }

    public void setTls(TlsConnection tls) {
        this.tls = tls;
    }

    public void setReadLevel(ReadLevel readLevel) {
        this.readLevel = readLevel;
    }

    /** Whether the connection has shown that it belongs to a Redis Cluster client, by a command or by its keys. */
    boolean knowsCluster() {
        return followsRedirects || routingEvidence.isConclusive();
    }

    /** Whether the connection gets the weaker guarantees of a Redis Cluster in a table, instead of those of a single Redis. */
    public boolean hasClusterRules(TableRoutes routes) {
        return knowsCluster() && routes.isRedisCluster();
    }

    public void setFollowsRedirects(boolean followsRedirects) {
        this.followsRedirects = followsRedirects;
    }

    @Override
    public boolean isGone() {
        return isGone;
    }

    public Reservation collected() {
        return collected;
    }

    @Override
    public boolean may(Role role, String anyTable, ByteString key) {
        var principal = caller;
        return principal != null && principal.has(role, anyTable, key);
    }

    @Override
    public KeyPrefixes keys(Role role, String anyTable) {
        var principal = caller;
        try {
            return principal == null ? KeyPrefixes.NONE : principal.keys(role, anyTable);
        } catch (AccessDenied revoked) {
            return KeyPrefixes.NONE;
        }
    }

    /**
     * The blocking command that has found nothing and now waits at its primary, in line with the blocked clients of all
     * nodes. Null if the client is not blocked, or its first attempt has not completed yet.
     */
    public @Nullable Waiter blockedBy() {
        var running = waiter;
        return running != null && running.isWaiting() ? running : null;
    }

    /**
     * Whether the client has subscriptions and uses RESP2. Only a few commands are allowed then, because a RESP2 client
     * cannot tell replies from published messages.
     */
    boolean isInSubscribedMode() {
        return protocol < 3 && subscriptionCount() > 0;
    }

    /**
     * The consistency for reads of keys. It is always strong while tracking is on: if a stale value reached the
     * client's cache after the key's invalidation, nothing would ever remove it.
     */
    public ReadLevel levelOfKeyReads() {
        return tracker() == null ? readLevel : ReadLevel.STRONG;
    }

    /**
     * Called before each write. It ends the effect of READONLY, so that the connection reads its own writes, as it
     * would on Redis, where a connection that can write is connected to the master. A client in cluster mode keeps
     * READONLY, because its writes are redirected to the primary instead.
     */
    void beginWrite() {
        if (!followsRedirects) {
            readLevel = ReadLevel.STRONG;
        }
    }

    @SuppressWarnings("NonAtomicVolatileUpdate") // Only the connection's thread writes.
    void countBytes(int in, int out) {
        bytesIn += in;
        bytesOut += out;
    }

    @SuppressWarnings("NonAtomicVolatileUpdate") // Only the connection's thread writes.
    void beginCommand(Command command) {
        commands++;
        // CLIENT CACHING holds for the next command other than CLIENT, or for the next transaction.
        var tracker = tracker();
        if (tracker != null
                && !isInTransaction()
                && !requireNonNull(lastCommand).name().equals("client")) {
            tracker.setHasCachingChoice(false);
        }
        lastCommand = command;
        lastCommandNanos = System.nanoTime();
        outbox.commandBegun();
        replyMode = switch (replyMode) {
            case SKIP -> ReplyMode.SKIP_NEXT;
            case SKIP_NEXT -> ReplyMode.ON;
            default -> replyMode;
        };
    }

    /** The approximate heap size of this client's connection state. */
    long heldBytes() {
        long transaction = queued == null ? 0 : queuedBytes + (long) QUEUED_OVERHEAD_BYTES * queued.size();
        return transaction + watchedBytes + 2L * (name.length() + library.length() + libraryVersion.length());
    }

    // ---- transactions -------------------------------------------------------------------------------------------

    boolean isInTransaction() {
        return queued != null;
    }

    private List<Request> queued() {
        return requireNonNull(queued, "the client is not in a transaction");
    }

    void beginTransaction() {
        queued = new ArrayList<>();
        queuedBytes = 0;
        hasFailed = false;
    }

    /** @throws RedisException if the queued commands are too large for a request */
    void queue(Request request) {
        if (hasFailed) {
            return;
        }
        int bytes = request.byteCount + (queuedScripts.add(request.script) ? request.script.getSerializedSize() : 0);
        int limit = request.services.limits().requestBytes();
        if (queuedBytes + bytes + (long) QUEUED_OVERHEAD_BYTES / 2 * queued().size() > limit) {
            throw RedisException.tooLarge("the transaction", limit, "aitta.limits.request-bytes");
        }
        request.isQueued = true;
        queued().add(request);
        queuedBytes += bytes;
    }

    /** Discards the queued commands because one command was rejected. EXEC will then fail. */
    void failTransaction() {
        hasFailed = true;
        queued().clear();
    }

    boolean hasTransactionFailed() {
        return hasFailed;
    }

    int queuedCommands() {
        // CLIENT LIST may read this on another connection while the transaction ends.
        var commands = queued;
        return commands == null ? -1 : commands.size();
    }

    /** Whether a command without keys is queued. Such a command may change the state of this client. */
    boolean hasQueuedOptions() {
        return queued().stream().anyMatch(request -> request.command.keys() == Keys.NONE);
    }

    /** Ends the transaction, if there is one, and unwatches all keys. Returns the commands that were queued. */
    List<Request> endTransaction() {
        var commands = queued;
        queued = null;
        queuedScripts.clear();
        unwatch();
        return commands == null ? List.of() : commands;
    }

    /** Watches a key in the given state. A key that is already watched keeps its original state. */
    void watch(Watched key, WatchedKey state) {
        if (watched.putIfAbsent(key, state) == null) {
            watchedBytes += key.key().size() + WATCHED_OVERHEAD_BYTES;
        }
    }

    /** Makes the next EXEC fail, unless the client unwatches its keys first. */
    void failWatch() {
        hasWatchFailed = true;
    }

    boolean hasWatchFailed() {
        return hasWatchFailed;
    }

    Map<Watched, WatchedKey> watched() {
        return Map.copyOf(watched);
    }

    void unwatch() {
        watchedBytes = 0;
        hasWatchFailed = false;
        watched.clear();
    }

    /** Clears the client's settings, authentication and transaction, as RESET requires. */
    void reset() {
        replyMode = ReplyMode.ON;
        name = "";
        protocol = 2;
        table = DEFAULT_TABLE;
        caller = null;
        readLevel = ReadLevel.STRONG;
        followsRedirects = false;
        routingEvidence = new RoutingEvidence();
        endTransaction();
    }

    /** The time since the client connected. */
    public Duration age() {
        return Duration.ofNanos(System.nanoTime() - connectedNanos);
    }
}
