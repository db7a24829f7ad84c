package io.aitta.orchestrator;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedOutputStream;
import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.common.Exceptions;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.GetReply;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.EpochRecord;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.Compare;
import io.aitta.proto.v1.Condition;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.TopologyHistory;
import io.aitta.proto.v1.TransactionOperation;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.topology.Epoch;
import io.aitta.topology.LockPauses;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCodec;
import io.aitta.topology.rules.Decision;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.LongSupplier;
import java.util.stream.LongStream;

/**
 * Stores the last {@value #EPOCHS_KEPT} topology epochs in {@code _meta}. The key {@code head} has the current epoch (8
 * bytes, big endian), {@code topology/<16 hex digits>} the whole topology of an epoch, and
 * {@code epoch/<16 hex digits>} its {@link EpochRecord}.
 *
 * <p>A write moves the head to the next epoch, in one transaction with that epoch's two keys, and only if the head is
 * still the one that the writer knows. So an outdated writer changes nothing. Thread-safe. Only the stage of
 * {@link #history} can fail.
 */
record MetaStore(PartitionAccess access, LongSupplier timeoutNanos) {
    static final int EPOCHS_KEPT = 1_000;

    private static final int RECORD_VERSION = 2;
    /** The maximum number of history records that are requested at the same time. */
    private static final int READ_AT_ONCE = 64;
    /** The maximum size of the sentences that describe one epoch. Further changes are only counted. */
    private static final int MAX_DESCRIPTION_BYTES = 32_000;

    /**
     * The maximum size of an encoded topology. One write to {@code _meta} must hold the topology, the description of
     * its changes, and their keys.
     */
    static final int MAX_TOPOLOGY_BYTES = 800_000 - MAX_DESCRIPTION_BYTES - 1_000;

    private static final byte[] HEAD = "head".getBytes(StandardCharsets.UTF_8);

    /** The result of a read. */
    sealed interface Loaded {
        record Found(Topology topology) implements Loaded {}

        /** The epoch was not written yet, or is no longer kept. */
        record Absent(Epoch head) implements Loaded {}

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
         * @param since the requests that were written as this epoch and later ones; at most the last
         *     {@link RecentRequests#KEPT}
         */
        record Committed(EpochRecord change, Topology now, RecentRequests since) implements Resolved {}

        /**
         * The change has not happened and never will: another change was written as this epoch.
         *
         * @param since as in {@link Committed}
         */
        record Superseded(Topology now, RecentRequests since) implements Resolved {}

        /** The change has not happened and never will: it was aborted before it was written to {@code _meta}. */
        record Dropped() implements Resolved {}

        /** So many epochs have followed that the history no longer tells whether the change has happened. */
        record Forgotten(Topology now, RecentRequests since) implements Resolved {}

        /** The change has not happened yet, but still may. */
        record Undecided() implements Resolved {}
    }

    /** The present topology. */
    CompletionStage<Loaded> load() {
        return head().thenCompose(head -> topologyAt(head, head))
                .exceptionally(failure -> new Loaded.Failed(describe(failure)));
    }

    /** The present topology if it is newer than {@code known}; empty if it is not, or cannot be read now. */
    CompletionStage<Optional<Topology>> loadIfNewerThan(Epoch known) {
        return head().thenCompose(head -> head.isNewerThan(known)
                        ? topologyAt(head, head)
                        : CompletableFuture.<Loaded>completedStage(new Loaded.Absent(head)))
                .handle((loaded, failure) ->
                        loaded instanceof Loaded.Found found ? Optional.of(found.topology()) : Optional.empty());
    }

    /** The present epoch; empty if it cannot be read now. */
    CompletionStage<OptionalLong> headIfAvailable() {
        return head().handle((head, failure) -> failure == null ? OptionalLong.of(head.value()) : OptionalLong.empty());
    }

    /** The topology of a past epoch; {@link Topology#EMPTY} for {@link Epoch#ZERO}. */
    CompletionStage<Loaded> loadAt(Epoch epoch) {
        if (epoch.equals(Epoch.ZERO)) {
            return CompletableFuture.completedFuture(new Loaded.Found(Topology.EMPTY));
        }
        return head().thenCompose(head -> topologyAt(epoch, head))
                .exceptionally(failure -> new Loaded.Failed(describe(failure)));
    }

    /** @param changeId distinguishes this change from all others that are tried for the same epoch */
    static EpochRecord record(Decision.Changed decision, String changeId, long wallTimeMillis) {
        var history = TopologyHistory.newBuilder()
                .setEpoch(decision.next().epoch().value())
                .setWallTimeMillis(wallTimeMillis);
        long bytes = 0;
        for (String change : decision.changes()) {
            bytes += CodedOutputStream.computeStringSize(TopologyHistory.CHANGES_FIELD_NUMBER, change);
            if (bytes > MAX_DESCRIPTION_BYTES) {
                history.addChanges("and " + (decision.changes().size() - history.getChangesCount()) + " more");
                break;
            }
            history.addChanges(change);
        }
        return EpochRecord.newBuilder()
                .setRecordVersion(RECORD_VERSION)
                .setChangeId(changeId)
                .setHistory(history)
                .build();
    }

    /**
     * Writes the change as the next epoch, and deletes the epoch that is no longer kept.
     *
     * @param after the topology with the change
     */
    CompletionStage<Written> append(EpochRecord change, Topology after) {
        return write(change, after, after.epoch().value() == 1);
    }

    /** Writes the first topology, of any epoch, if {@code _meta} is empty. */
    CompletionStage<Written> begin(EpochRecord change, Topology first) {
        return write(change, first, true);
    }

    private CompletionStage<Written> write(EpochRecord change, Topology after, boolean isFirst) {
        var transaction = TransactionRequest.newBuilder();
        long epoch = after.epoch().value();
        var head = Condition.newBuilder();
        transaction.addCompares(Compare.newBuilder()
                .setKey(ByteString.copyFrom(HEAD))
                .setCondition(isFirst ? head.setExists(false) : head.setValue(longBytes(epoch - 1))));
        transaction
                .addThenOperations(set(HEAD, longBytes(epoch)))
                .addThenOperations(set(epochKey(epoch), change.toByteString()))
                .addThenOperations(set(topologyKey(epoch), ByteString.copyFrom(TopologyCodec.encode(after))));
        if (after.lockPauses().hasOldRecords()) {
            transaction.addThenOperations(
                    set(LockPauses.OLD_RECORDS_CLOSED.getBytes(StandardCharsets.UTF_8), ByteString.EMPTY));
        }
        if (epoch > EPOCHS_KEPT) {
            transaction
                    .addThenOperations(delete(epochKey(epoch - EPOCHS_KEPT)))
                    .addThenOperations(delete(topologyKey(epoch - EPOCHS_KEPT)));
        }
        byte[] operation =
                Operation.newBuilder().setTransaction(transaction).build().toByteArray();
        return access.write(PartitionId.META, operation, Acknowledgement.QUORUM, deadline())
                .thenApply(MetaStore::written)
                .exceptionally(failure -> new Written.Unknown(describe(failure)));
    }

    /** Looks up whether a change has happened. */
    CompletionStage<Resolved> resolve(EpochRecord change) {
        var epoch = new Epoch(change.getHistory().getEpoch());
        return load().thenCompose(loaded -> {
                    if (!(loaded instanceof Loaded.Found found)
                            || epoch.isNewerThan(found.topology().epoch())) {
                        return CompletableFuture.<Resolved>completedFuture(new Resolved.Undecided());
                    }
                    Topology now = found.topology();
                    return recordAt(epoch.value()).thenCombine(requestsOf(epoch, now.epoch()), (written, since) -> {
                        if (written.isEmpty()) {
                            return new Resolved.Forgotten(now, since);
                        }
                        return written.get().getChangeId().equals(change.getChangeId())
                                ? new Resolved.Committed(change, now, since)
                                : new Resolved.Superseded(now, since);
                    });
                })
                .exceptionally(failure -> new Resolved.Undecided());
    }

    /**
     * The changes after {@code after} up to {@code to}, in their order, as far as they are kept. Unlike the other
     * stages, this one fails if they cannot be read.
     */
    CompletionStage<List<EpochRecord>> history(Epoch after, Epoch to) {
        long last = Math.min(to.value(), after.value() + READ_AT_ONCE);
        var records = LongStream.rangeClosed(after.value() + 1, last)
                .mapToObj(epoch -> recordAt(epoch).toCompletableFuture())
                .toList();
        return CompletableFuture.allOf(records.toArray(CompletableFuture[]::new))
                .thenCompose(all -> {
                    var changes = new ArrayList<EpochRecord>();
                    records.forEach(record -> record.join().ifPresent(changes::add));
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
        return read(HEAD)
                .thenApply(head -> head.map(
                                bytes -> new Epoch(ByteBuffer.wrap(bytes).getLong()))
                        .orElse(Epoch.ZERO));
    }

    private CompletionStage<Loaded> topologyAt(Epoch epoch, Epoch head) {
        return read(topologyKey(epoch.value())).thenApply(bytes -> {
            if (bytes.isEmpty() && epoch.equals(head) && head.isNewerThan(Epoch.ZERO)) {
                throw new IllegalStateException("it has no topology for its newest epoch, " + head);
            }
            return bytes.isEmpty() ? new Loaded.Absent(head) : new Loaded.Found(TopologyCodec.decode(bytes.get()));
        });
    }

    private CompletionStage<Optional<EpochRecord>> recordAt(long epoch) {
        return read(epochKey(epoch)).thenApply(bytes -> bytes.map(MetaStore::parse));
    }

    private static EpochRecord parse(byte[] bytes) {
        try {
            var record = EpochRecord.parseFrom(bytes);
            TopologyCodec.checkVersion("epoch record", record.getRecordVersion(), RECORD_VERSION);
            return record;
        } catch (InvalidProtocolBufferException e) {
            throw new IllegalArgumentException("not an epoch record: " + e.getMessage(), e);
        }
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
        return System.nanoTime() + timeoutNanos.getAsLong();
    }

    private static String describe(Throwable failure) {
        Throwable cause = failure.getCause() != null ? failure.getCause() : failure;
        return Exceptions.messageOf(cause);
    }

    private static TransactionOperation set(byte[] key, ByteString value) {
        return TransactionOperation.newBuilder()
                .setSet(TransactionOperation.Set.newBuilder()
                        .setKey(ByteString.copyFrom(key))
                        .setValue(value))
                .build();
    }

    private static TransactionOperation delete(byte[] key) {
        return TransactionOperation.newBuilder()
                .setDelete(TransactionOperation.Delete.newBuilder().setKey(ByteString.copyFrom(key)))
                .build();
    }

    private static ByteString longBytes(long value) {
        return ByteString.copyFrom(
                ByteBuffer.allocate(Long.BYTES).putLong(value).flip());
    }

    private static byte[] epochKey(long epoch) {
        return ("epoch/" + HexFormat.of().toHexDigits(epoch)).getBytes(StandardCharsets.UTF_8);
    }

    private static byte[] topologyKey(long epoch) {
        return ("topology/" + HexFormat.of().toHexDigits(epoch)).getBytes(StandardCharsets.UTF_8);
    }
}
