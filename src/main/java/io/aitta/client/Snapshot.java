package io.aitta.client;

import com.google.protobuf.ByteString;
import com.google.protobuf.DescriptorProtos.MethodOptions.IdempotencyLevel;
import io.aitta.proto.v1.CloseSnapshotRequest;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.TakeSnapshotResponse;
import java.time.Duration;
import java.util.Base64;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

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

    /** The id and the watch token, each in base64url without padding. The clients of all languages use this form. */
    private static final Pattern TOKEN = Pattern.compile("([\\w-]+)\\.([\\w-]*)");

    private final ByteString watchToken;
    private final AtomicBoolean needsClose = new AtomicBoolean(true);

    Snapshot(TableScope scope, TakeSnapshotResponse taken) {
        super(scope.at(taken.getSnapshot()));
        watchToken = taken.getWatchToken();
    }

    static Snapshot open(TableScope scope, String token) {
        Matcher parts = TOKEN.matcher(token);
        if (!parts.matches()) {
            throw new IllegalArgumentException("this text is not the token of a snapshot");
        }
        var taken = TakeSnapshotResponse.newBuilder()
                .setSnapshot(decode(parts.group(1)))
                .setWatchToken(decode(parts.group(2)));
        return new Snapshot(scope, taken.build());
    }

    private static ByteString decode(String text) {
        return ByteString.copyFrom(Base64.getUrlDecoder().decode(text));
    }

    private static String encode(ByteString bytes) {
        return Base64.getUrlEncoder().withoutPadding().encodeToString(bytes.toByteArray());
    }

    /**
     * The text with which another process can {@linkplain AittaTable#openSnapshot open this snapshot}, and continue from the
     * {@linkplain ScanPage#cursor cursor} of one of its pages. It is safe in a URL.
     */
    public String token() {
        return encode(id()) + "." + encode(watchToken);
    }

    /**
     * Leaves the snapshot open until its lifetime is over, or until another client closes it: {@link #close} then does nothing.
     *
     * @return the {@link #token}
     */
    public String detach() {
        needsClose.set(false);
        return token();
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
        if (needsClose.getAndSet(false)) {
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
