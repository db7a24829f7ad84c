package io.aitta.client;

import com.google.protobuf.ByteString;
import com.google.protobuf.DescriptorProtos.MethodOptions.IdempotencyLevel;
import io.aitta.proto.v1.CloseSnapshotRequest;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.TakeSnapshotResponse;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * One state of a table, with every write that was acknowledged before it was taken, and all or nothing of each
 * transaction. It survives the loss of a node. Once it is closed or its lifetime is over, reads fail with
 * SNAPSHOT_EXPIRED. Thread-safe.
 *
 * <pre>{@code
 * try (Snapshot snapshot = table.snapshot()) {
 *     long users = snapshot.countExactly(KeyRange.ofPrefix("user:")).await().keys();
 *     snapshot.scan(KeyRange.ofPrefix("user:"), ScanOptions.DEFAULT.reverse().limit(10))
 *             .forEachRemaining(entry -> System.out.println(entry.key().toStringUtf8() + " of " + users));
 * }
 * }</pre>
 */
public final class Snapshot extends TableReader implements AutoCloseable {
    public static final Duration DEFAULT_LIFETIME = Duration.ofMinutes(5);

    private final ByteString watchToken;
    private final AtomicBoolean isClosed = new AtomicBoolean();

    Snapshot(TableScope scope, TakeSnapshotResponse taken) {
        super(scope.at(taken.getSnapshot()));
        watchToken = taken.getWatchToken();
    }

    /** The id with which any client can {@linkplain AittaTable#atSnapshot read at this snapshot}. */
    public ByteString id() {
        return scope.snapshot();
    }

    /** The token for a {@linkplain AittaTable#watch(WatchTarget, ByteString) watch} of the changes after this snapshot. */
    public ByteString watchToken() {
        return watchToken;
    }

    /**
     * Watches exactly the changes after this snapshot, also once that is closed. Close the feed after use.
     *
     * @throws IllegalArgumentException if the target has a listing
     */
    public ChangeFeed watch(WatchTarget target) {
        if (target.hasListing()) {
            throw new IllegalArgumentException("a watch that begins at a snapshot has no listing; scan the snapshot");
        }
        return new ChangeFeed(name(), target, watchToken, scope.calls());
    }

    /**
     * Closes the snapshot. Idempotent. It never throws, and waits for at most a second: if no node can be reached, the
     * snapshot ends with its lifetime.
     */
    @Override
    public void close() {
        if (isClosed.compareAndSet(false, true)) {
            var closed = scope.calls().beginInternal(closing(name(), id()), scope.deadline());
            Holdings.settled(closed, Holdings.COURTESY_WAIT).join();
        }
    }

    static RetryableCall<?, ?, Void> closing(String table, ByteString id) {
        return closing(table, id, CloseSnapshotRequest.newBuilder().setSnapshot(id));
    }

    /** Closes whatever a call with this request id has taken. */
    static RetryableCall<?, ?, Void> closing(String table, String requestId) {
        return closing(
                table, ByteString.EMPTY, CloseSnapshotRequest.newBuilder().setTakeRequestId(requestId));
    }

    private static RetryableCall<?, ?, Void> closing(
            String table, ByteString key, CloseSnapshotRequest.Builder request) {
        return new RetryableCall.Single<>(
                KvGrpc.getCloseSnapshotMethod(),
                IdempotencyLevel.IDEMPOTENT,
                new Router.Place(table, key.toByteArray()),
                request.setTable(table),
                _ -> null);
    }
}
