package io.aitta.partition.replica;

import io.aitta.kv.Operations;
import io.aitta.kv.coordinator.RowSource;
import io.aitta.kv.coordinator.TurnMessage;
import io.aitta.kv.rows.RowReader;
import io.aitta.partition.replica.cold.ColdReads;
import io.aitta.partition.replica.requests.GetReply;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.GetOperation;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import java.util.function.BiPredicate;
import org.jspecify.annotations.Nullable;

/** Carries a coordinator's messages to the partitions of its table. Thread-safe. */
record TurnTransport(
        LocalReplica coordinator,
        PartitionAccess access,
        LocalReplicas replicas,
        ColdReads coldReads,
        AttemptThreads threads)
        implements RowSource {
    CompletionStage<TurnMessage.Response> send(TurnMessage message) {
        var partition = coordinator.id().sibling(message.partition());
        long deadlineNanos = coordinator.nowNanos() + message.timeoutNanos();
        if (message instanceof TurnMessage.ReadRows read) {
            var get = GetOperation.newBuilder().setRows(read.rows()).build();
            return access.get(partition, List.of(get), new ReadLevel.Session(read.index()), deadlineNanos)
                    .thenApply(reply -> reply instanceof GetReply.Found found
                            ? new TurnMessage.RowsRead(
                                    read, found.outcomes().get(0).getRows())
                            : new TurnMessage.Failed(read, ((Rejection) reply).message()));
        }
        var lockRequest = (TurnMessage.SendLockRequest) message;
        byte[] operation = Operations.lock(lockRequest.lockRequest(), lockRequest.mayWait());
        return access.send(partition, operation, deadlineNanos).thenApply(reply -> responseTo(lockRequest, reply));
    }

    private static TurnMessage.Response responseTo(TurnMessage.SendLockRequest lockRequest, WriteReply reply) {
        if (reply instanceof WriteReply.Done done) {
            var outcome = done.decode();
            return outcome.hasLock()
                    ? new TurnMessage.LockResponse(lockRequest, outcome.getLock(), done.index())
                    : new TurnMessage.Failed(lockRequest, outcome.getRejected().getMessage());
        }
        return new TurnMessage.Failed(
                lockRequest,
                reply instanceof Rejection rejection ? rejection.message() : ((WriteReply.Unknown) reply).message());
    }

    @Override
    public TurnMessage.Response read(TurnMessage.ReadRows read, long timeoutNanos) {
        return threads.await(
                send(read).toCompletableFuture(),
                timeoutNanos,
                new TurnMessage.Failed(read, "it has not responded to a read in time"));
    }

    /** See {@link io.aitta.kv.coordinator.Reconnaissance#hints}. */
    Optional<RowReader> hintsOf(int partition) {
        return Optional.ofNullable(replicas.get(coordinator.id().sibling(partition)))
                .map(replica -> new InMemory(replica.store().rows(), coldReads));
    }

    private record InMemory(RowReader rows, ColdReads disk) implements RowReader {
        @Override
        public byte @Nullable [] get(byte[] key) {
            return disk.withoutWaiting(() -> Optional.ofNullable(rows.get(key))).orElse(null);
        }

        @Override
        public boolean visit(byte[] from, byte[] to, boolean reverse, BiPredicate<byte[], byte[]> visitor) {
            return disk.withoutWaiting(() -> rows.visit(from, to, reverse, visitor));
        }

        @Override
        public Failure corrupt(String evidence) {
            return new Failure(evidence, null);
        }
    }

    @Override
    public boolean isLocal(int partition, long index) {
        return access.localAppliedIndex(coordinator.id().sibling(partition)) >= index;
    }
}
