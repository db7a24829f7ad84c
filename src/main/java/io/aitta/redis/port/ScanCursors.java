package io.aitta.redis.port;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.aitta.api.redis.Cursors.Kept;
import io.aitta.api.redis.Cursors.Lookup;
import io.aitta.common.KeyHash;
import io.aitta.common.NodeId;
import io.aitta.partition.transport.NodeRpcClient;
import io.aitta.redis.commands.RedisException;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.BiFunction;
import java.util.function.Supplier;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.jspecify.annotations.Nullable;

/**
 * Maps the cursors of SCAN and HSCAN to positions. A cursor has 53 bits, so that it survives being parsed as a
 * JavaScript number. That is too few to hold the last key of a page, so the node that issues a cursor remembers the
 * key, and other nodes ask that node for it. The bits of a cursor are:
 *
 * <pre>  number: 31 bits | hash of the node's id: 10 | restarts: 4 | bucket: 8</pre>
 *
 * <p>Scans that are abandoned after one page are common, and a fast scan issues thousands of cursors a second. Neither
 * may evict the position of a slow scan. So the newest position of each scan that has asked for a second page is kept
 * apart from the first pages and from the cursors that were used already, which only a retry needs.
 *
 * <p>If the key was evicted or the issuing node is lost, the scan restarts at the beginning of its bucket (SCAN) or hash
 * (HSCAN). It then returns duplicates, which Redis allows. Thread-safe.
 */
public final class ScanCursors {
    public static final String ACTOR = "redis-cursors";
    private static final Duration LOOKUP_TIMEOUT = Duration.ofSeconds(2);
    private static final int MAX_KEPT = 10_000;

    /**
     * The memory limit for remembered keys. It fits {@link #MAX_KEPT} keys of 1 KiB, or 1,280 keys of the default
     * maximum size. Field names of hashes may be far longer.
     */
    private static final long MAX_KEPT_BYTES = 10 << 20;

    private static final int RESTARTS_AT = 8;
    private static final int NODE_AT = 12;
    private static final int NUMBER_AT = 22;
    private static final int MAX_RESTARTS = (1 << NODE_AT - RESTARTS_AT) - 1;
    private static final int NODE_MASK = (1 << NUMBER_AT - NODE_AT) - 1;

    /**
     * @param bucket the bucket that the scan is in; always 0 for HSCAN
     * @param after the key or field after which the scan continues; null at the beginning of the bucket or hash
     * @param restarts how many times the scan has restarted this bucket
     */
    public record Position(int bucket, @Nullable ByteString after, int restarts) {
        public static final Position START = new Position(0, null, 0);

        public Position movedTo(int nextBucket, @Nullable ByteString key) {
            return new Position(nextBucket, key, nextBucket == bucket ? restarts : 0);
        }
    }

    /** The newest positions, up to {@link #MAX_KEPT} and {@link #MAX_KEPT_BYTES}. */
    private static final class Positions {
        private final Map<Long, Kept> byCursor = new LinkedHashMap<>();
        private long bytes;

        /** Evicts the oldest positions beyond the limits. The newest one is always kept, however large it is. */
        void add(long cursor, Kept kept) {
            remove(cursor);
            byCursor.put(cursor, kept);
            bytes += kept.after().size();
            while (byCursor.size() > MAX_KEPT || bytes > MAX_KEPT_BYTES && byCursor.size() > 1) {
                remove(byCursor.keySet().iterator().next());
            }
        }

        @Nullable
        Kept remove(long cursor) {
            var removed = byCursor.remove(cursor);
            bytes -= removed == null ? 0 : removed.after().size();
            return removed;
        }
    }

    private final NodeId self;
    private final Supplier<List<NodeId>> nodes;
    private final BiFunction<NodeId, Long, CompletionStage<Optional<Kept>>> ask;

    @GuardedBy("this")
    private final Positions inProgress = new Positions();

    @GuardedBy("this")
    private final Positions firstOrUsed = new Positions();

    /**
     * The number in the last cursor that was issued. It starts at a random value, so that cursors from before a restart
     * are not mistaken for new ones.
     */
    @GuardedBy("this")
    private long lastNumber = ThreadLocalRandom.current().nextInt(Integer.MAX_VALUE);

    ScanCursors(
            NodeId self, Supplier<List<NodeId>> nodes, BiFunction<NodeId, Long, CompletionStage<Optional<Kept>>> ask) {
        this.self = self;
        this.nodes = nodes;
        this.ask = ask;
    }

    public ScanCursors(NodeId self, NodeRpcClient rpc) {
        this(
                self,
                () -> rpc.health().members().stream()
                        .map(member -> member.node())
                        .toList(),
                (node, cursor) -> rpc.<Kept>ask(node, ACTOR, LOOKUP_TIMEOUT, replyTo -> new Lookup(cursor, replyTo)));
    }

    /** The actor that responds to other nodes. It must run under the name {@link #ACTOR}. */
    public Behavior<?> lookups() {
        return Behaviors.<Lookup>receiveMessage(lookup -> {
            lookup.replyTo().tell(use(lookup.cursor()));
            return Behaviors.same();
        });
    }

    /**
     * Remembers a position, and returns its cursor. The cursor is 0 only for {@link Position#START}.
     *
     * @param from where the page began
     * @param position where the next page begins
     */
    public synchronized long keep(String scope, Position from, Position position) {
        long cursor = (long) position.restarts << RESTARTS_AT | position.bucket;
        if (position.after != null) {
            lastNumber = lastNumber % Integer.MAX_VALUE + 1;
            cursor |= lastNumber << NUMBER_AT | hashOf(self) << NODE_AT;
            (from.equals(Position.START) ? firstOrUsed : inProgress).add(cursor, new Kept(scope, position.after));
        }
        return cursor;
    }

    /** Returns what is remembered for a cursor, which counts as used from now on. */
    synchronized Kept use(long cursor) {
        var kept = inProgress.remove(cursor);
        if (kept != null) {
            firstOrUsed.add(cursor, kept);
        }
        return firstOrUsed.byCursor.getOrDefault(cursor, Kept.NOTHING);
    }

    /**
     * The position of a cursor. Fails with a {@link RedisException} if the scan was restarted too often.
     *
     * @param mayWait if false, no other node is asked, and the returned future is already completed
     */
    public CompletableFuture<Position> find(String scope, long cursor, boolean mayWait) {
        int bucket = (int) (cursor % KeyHash.BUCKETS);
        int restarts = (int) (cursor >>> RESTARTS_AT & MAX_RESTARTS);
        if (cursor >>> NUMBER_AT == 0) {
            return CompletableFuture.completedFuture(new Position(bucket, null, restarts));
        }
        return lookUp(cursor, mayWait ? nodes.get() : List.of()).thenApply(found -> {
            if (found.scope().equals(scope)) {
                return new Position(bucket, found.after(), restarts);
            }
            if (restarts == MAX_RESTARTS) {
                throw new RedisException("ERR invalid cursor");
            }
            return new Position(bucket, null, restarts + 1);
        });
    }

    private CompletableFuture<Kept> lookUp(long cursor, List<NodeId> candidates) {
        var result = CompletableFuture.completedFuture(use(cursor));
        for (var node : candidates) {
            if (hashOf(node) == (cursor >>> NODE_AT & NODE_MASK) && !node.equals(self)) {
                result = result.thenCompose(found -> found.equals(Kept.NOTHING)
                        ? ask.apply(node, cursor).thenApply(response -> response.orElse(found))
                        : CompletableFuture.completedFuture(found));
            }
        }
        return result;
    }

    private static int hashOf(NodeId node) {
        return node.value().hashCode() & NODE_MASK;
    }
}
