package io.aitta.orchestrator.singleton;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.common.PartitionId;
import io.aitta.common.SizeLimits;
import io.aitta.orchestrator.topology.Epoch;
import io.aitta.orchestrator.topology.EpochChange;
import io.aitta.orchestrator.topology.Topology;
import io.aitta.orchestrator.topology.rules.TopologyState;
import io.aitta.partition.replica.PartitionAccess;
import io.aitta.partition.replica.PartitionAccess.GetReply;
import io.aitta.partition.replica.PartitionAccess.ReadLevel;
import io.aitta.partition.replica.PartitionAccess.Rejection;
import io.aitta.partition.replica.PartitionAccess.WriteReply;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.Compare;
import io.aitta.proto.v1.Condition;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.TransactionOperation;
import io.aitta.proto.v1.TransactionRequest;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/**
 * Stores the history of the topology in {@code _meta}. {@code head} is the current epoch (8 bytes, big endian),
 * {@code epoch/<16 hex digits>} the changes of an epoch, and {@code snapshot/<16 hex digits>} the whole topology, every
 * {@value #SNAPSHOT_EVERY} epochs if it fits into the same operation.
 *
 * <p>A write moves the head to the next epoch, in one transaction with the rest, and only if the head is still the one
 * that the writer knows. So an outdated writer changes nothing. Thread-safe. Only the stage of {@link #history} can
 * fail.
 */
record MetaStore(PartitionAccess access, long timeoutNanos) {
    static final int SNAPSHOT_EVERY = 64;
    /** The maximum number of history records that are requested at the same time. */
    private static final int READ_AT_ONCE = 64;
    /** The maximum size of the values of an operation. Its keys need some space too. */
    private static final int CAPACITY = SizeLimits.OPERATION - 1_000;

    private static final byte[] HEAD = "head".getBytes(StandardCharsets.UTF_8);

    /** The result of a read. */
    sealed interface Loaded {
        record Found(Topology topology) implements Loaded {}

        /** No epoch was ever written, or not the one asked for. */
        record Absent() implements Loaded {}

        record Failed(String message) implements Loaded {}
    }

    /** The result of a write. */
    sealed interface Written {
        record Done() implements Written {}

        /** Nothing happened, because another change was written first. */
        record HeadMoved() implements Written {}

        /** Nothing happened. */
        record Rejected(ErrorReason reason, String message) implements Written {}

        /** The change may have happened, or may still happen. */
        record Unknown(String message) implements Written {}
    }

    /** The outcome of a change. */
    sealed interface Resolved {
        /**
         * The change was written as an epoch.
         *
         * @param now the topology of that epoch, or a later one if another orchestrator has changed it since
         * @param since the requests that were written as this epoch and later ones; of many, only the last
         */
        record Committed(EpochChange change, Topology now, RecentRequests since) implements Resolved {}

        /**
         * The change has not happened and never will: another change was written as this epoch.
         *
         * @param since as in {@link Committed}
         */
        record Superseded(Topology now, RecentRequests since) implements Resolved {}

        /** The change has not happened and never will: it was aborted before it was written to {@code _meta}. */
        record Dropped() implements Resolved {}

        /** The change has not happened yet, but still may. */
        record Undecided() implements Resolved {}
    }

    /** The present topology. */
    CompletionStage<Loaded> load() {
        return head().thenCompose(head -> head.equals(Epoch.ZERO) ? done(new Loaded.Absent()) : loadHistoryTo(head))
                .exceptionally(failure -> new Loaded.Failed(describe(failure)));
    }

    /** The topology of a past epoch. {@link Epoch#ZERO}: the empty one. */
    CompletionStage<Loaded> loadAt(Epoch epoch) {
        if (epoch.equals(Epoch.ZERO)) {
            return done(new Loaded.Found(Topology.EMPTY));
        }
        return head().thenCompose(head -> epoch.isNewerThan(head) ? done(new Loaded.Absent()) : loadHistoryTo(epoch))
                .exceptionally(failure -> new Loaded.Failed(describe(failure)));
    }

    /**
     * Makes the change the next epoch.
     *
     * @param after the topology with the change
     */
    CompletionStage<Written> append(EpochChange change, Topology after) {
        var transaction = TransactionRequest.newBuilder();
        long before = change.epoch().value() - 1;
        var head = Condition.newBuilder();
        transaction.addCompares(Compare.newBuilder()
                .setKey(ByteString.copyFrom(HEAD))
                .setCondition(before == 0 ? head.setExists(false) : head.setValue(longBytes(before))));
        transaction.addThenOperations(set(HEAD, longBytes(change.epoch().value())));
        byte[] record = EpochCodec.encode(change);
        transaction.addThenOperations(set(epochKey(change.epoch()), ByteString.copyFrom(record)));
        if (change.epoch().value() % SNAPSHOT_EVERY == 0) {
            byte[] snapshot = TopologyCodec.encode(after);
            if (record.length + snapshot.length <= CAPACITY) {
                transaction.addThenOperations(set(snapshotKey(change.epoch()), ByteString.copyFrom(snapshot)));
            }
        }
        byte[] operation =
                Operation.newBuilder().setTransaction(transaction).build().toByteArray();
        return access.write(PartitionId.META, operation, PartitionAccess.Acknowledgement.QUORUM, deadline())
                .thenApply(MetaStore::written)
                .exceptionally(failure -> new Written.Unknown(describe(failure)));
    }

    /** Looks up whether a change has happened. */
    CompletionStage<Resolved> resolve(EpochChange change) {
        return load().thenCompose(loaded -> {
                    if (!(loaded instanceof Loaded.Found found)
                            || change.epoch().isNewerThan(found.topology().epoch())) {
                        return CompletableFuture.<Resolved>completedFuture(new Resolved.Undecided());
                    }
                    Topology now = found.topology();
                    return read(epochKey(change.epoch()))
                            .thenCombine(requestsOf(change.epoch(), now.epoch()), (record, since) -> {
                                String committed =
                                        EpochCodec.decode(record.orElseThrow()).changeId();
                                return committed.equals(change.changeId())
                                        ? new Resolved.Committed(change, now, since)
                                        : new Resolved.Superseded(now, since);
                            });
                })
                .exceptionally(failure -> new Resolved.Undecided());
    }

    /**
     * The changes after {@code after} up to {@code to}, in their order. Unlike the other stages, this one fails if
     * they cannot be read.
     */
    CompletionStage<List<EpochChange>> history(Epoch after, Epoch to) {
        long last = Math.min(to.value(), after.value() + READ_AT_ONCE);
        List<CompletableFuture<EpochChange>> records = new ArrayList<>();
        for (long next = after.value() + 1; next <= last; next++) {
            var epoch = new Epoch(next);
            records.add(read(epochKey(epoch))
                    .thenApply(bytes -> EpochCodec.decode(bytes.orElseThrow(
                            () -> new IllegalStateException("_meta has no record of epoch " + epoch))))
                    .toCompletableFuture());
        }
        return CompletableFuture.allOf(records.toArray(CompletableFuture[]::new))
                .thenCompose(all -> {
                    var changes = new ArrayList<EpochChange>();
                    records.forEach(record -> changes.add(record.join()));
                    if (last >= to.value()) {
                        return CompletableFuture.completedFuture(changes);
                    }
                    return history(new Epoch(last), to).thenApply(rest -> {
                        changes.addAll(rest);
                        return changes;
                    });
                });
    }

    /**
     * The requests that were written as the last epochs, up to {@code head}. Empty if {@code _meta} did not respond.
     */
    CompletionStage<Optional<RecentRequests>> recent(Epoch head) {
        return requestsOf(new Epoch(1), head)
                .thenApply(Optional::of)
                // The caller tries again.
                .exceptionally(failure -> Optional.empty());
    }

    private CompletionStage<RecentRequests> requestsOf(Epoch from, Epoch to) {
        long first = Math.max(from.value(), to.value() - RecentRequests.KEPT + 1);
        return history(new Epoch(first - 1), to).thenApply(changes -> {
            var recent = new RecentRequests();
            changes.forEach(recent::markDone);
            return recent;
        });
    }

    /** The present epoch; {@link Epoch#ZERO} if none was ever written. */
    private CompletionStage<Epoch> head() {
        return read(HEAD).thenApply(head -> head.map(
                        bytes -> new Epoch(ByteBuffer.wrap(bytes).getLong()))
                .orElse(Epoch.ZERO));
    }

    /** Replays the records since the last snapshot. */
    private CompletionStage<Loaded> loadHistoryTo(Epoch epoch) {
        return snapshotTo(epoch.value() / SNAPSHOT_EVERY * SNAPSHOT_EVERY)
                .thenCompose(snapshot -> history(snapshot.epoch(), epoch).<Loaded>thenApply(changes -> {
                    Topology topology = snapshot;
                    for (EpochChange change : changes) {
                        topology = TopologyState.evolve(topology, change.events());
                    }
                    return new Loaded.Found(topology);
                }));
    }

    /** @param epoch a multiple of {@link #SNAPSHOT_EVERY}; if it has no snapshot, the one before it is returned */
    private CompletionStage<Topology> snapshotTo(long epoch) {
        if (epoch == 0) {
            return CompletableFuture.completedFuture(Topology.EMPTY);
        }
        return read(snapshotKey(new Epoch(epoch)))
                .thenCompose(snapshot -> snapshot.isPresent()
                        ? CompletableFuture.completedFuture(TopologyCodec.decode(snapshot.get()))
                        : snapshotTo(epoch - SNAPSHOT_EVERY));
    }

    private CompletionStage<Optional<byte[]>> read(byte[] key) {
        return access.read(PartitionId.META, List.of(key), ReadLevel.STRONG, deadline())
                .thenApply(response -> {
                    if (response instanceof GetReply.Found values) {
                        return values.value(0).map(value -> value.bytes());
                    }
                    var rejection = (Rejection) response;
                    throw new IllegalStateException(rejection.reason() + ": " + rejection.message());
                });
    }

    private static Written written(WriteReply response) {
        if (response instanceof WriteReply.Unknown unknown) {
            return new Written.Unknown(unknown.message());
        }
        if (response instanceof Rejection rejected) {
            return new Written.Rejected(rejected.reason(), rejected.message());
        }
        try {
            Outcome outcome = Outcome.parseFrom(((WriteReply.Done) response).outcome());
            return switch (outcome.getKindCase()) {
                case TRANSACTION ->
                    outcome.getTransaction().getSucceeded() ? new Written.Done() : new Written.HeadMoved();
                case REJECTED ->
                    new Written.Rejected(
                            outcome.getRejected().getReason(),
                            outcome.getRejected().getMessage());
                default -> throw new IllegalStateException("a transaction returned " + outcome);
            };
        } catch (InvalidProtocolBufferException e) {
            return new Written.Unknown("the response of _meta cannot be read: " + e.getMessage());
        }
    }

    private long deadline() {
        return System.nanoTime() + timeoutNanos;
    }

    private static CompletionStage<Loaded> done(Loaded loaded) {
        return CompletableFuture.completedFuture(loaded);
    }

    private static String describe(Throwable failure) {
        Throwable cause = failure.getCause() != null ? failure.getCause() : failure;
        return String.valueOf(cause.getMessage() != null ? cause.getMessage() : cause);
    }

    private static TransactionOperation set(byte[] key, ByteString value) {
        return TransactionOperation.newBuilder()
                .setSet(TransactionOperation.Set.newBuilder()
                        .setKey(ByteString.copyFrom(key))
                        .setValue(value))
                .build();
    }

    private static ByteString longBytes(long value) {
        return ByteString.copyFrom(
                ByteBuffer.allocate(Long.BYTES).putLong(value).flip());
    }

    static byte[] epochKey(Epoch epoch) {
        return ("epoch/" + HexFormat.of().toHexDigits(epoch.value())).getBytes(StandardCharsets.UTF_8);
    }

    private static byte[] snapshotKey(Epoch epoch) {
        return ("snapshot/" + HexFormat.of().toHexDigits(epoch.value())).getBytes(StandardCharsets.UTF_8);
    }
}
