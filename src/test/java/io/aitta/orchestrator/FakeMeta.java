package io.aitta.orchestrator;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.common.PartitionId;
import io.aitta.kv.DividedRead;
import io.aitta.partition.replica.UnaskedPartitions;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.GetReply;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.Response;
import io.aitta.partition.replica.requests.Wait;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WritePolicy;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.Compare;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.TransactionOperation;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.proto.v1.TransactionResponse;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * The partition {@code _meta} in memory. It applies transactions like the real one, and can reject, lose and delay
 * writes. Thread-safe.
 */
final class FakeMeta extends UnaskedPartitions {
    /** What happens to a write. */
    enum Fate {
        APPLIED,
        REJECTED,
        UNKNOWN_BUT_APPLIED,
        /** Applied, and never acknowledged. */
        APPLIED_NO_RESPONSE,
        UNKNOWN_AND_LOST,
        /** Unknown; applied when {@link #arriveLate()} is called. */
        UNKNOWN_AND_LATE,
        /** Applied and acknowledged only when {@link #arriveLate()} is called. */
        HELD
    }

    private final Map<ByteString, ByteString> data = new HashMap<>();
    private final ArrayDeque<Fate> fates = new ArrayDeque<>();
    private final List<Runnable> late = new ArrayList<>();
    private boolean isDown;
    private int largestWrite;
    private int writes;

    /** Sets what happens to the next writes. The writes after them are applied. */
    synchronized void nextWrites(Fate... next) {
        fates.addAll(List.of(next));
    }

    synchronized void setDown(boolean down) {
        isDown = down;
    }

    /** Applies the writes that were held or late, if their compares still hold. */
    synchronized void arriveLate() {
        late.forEach(Runnable::run);
        late.clear();
    }

    synchronized int heldOrLate() {
        return late.size();
    }

    synchronized int largestWrite() {
        return largestWrite;
    }

    synchronized int keys() {
        return data.size();
    }

    synchronized int writes() {
        return writes;
    }

    @Override
    public Wait await(
            Write command, Supplier<DividedRead> precheck, long deadlineNanos, Consumer<WriteReply> observer) {
        throw new AssertionError("blocked commands need a real primary");
    }

    @Override
    public void write(
            List<Write> all,
            Acknowledgement acknowledgement,
            long deadlineNanos,
            WritePolicy policy,
            Consumer<Response> observer) {
        for (int i = 0; i < all.size(); i++) {
            int position = i;
            var one = all.get(i);
            write(one.partition(), one.operation(), acknowledgement, deadlineNanos)
                    .thenAccept(reply -> observer.accept(new Response(position, one.weight(), one.partition(), reply)));
        }
    }

    @Override
    public synchronized CompletionStage<WriteReply> write(
            PartitionId partition, byte[] operation, Acknowledgement acknowledgement, long deadlineNanos) {
        writes++;
        largestWrite = Math.max(largestWrite, operation.length);
        Fate fate = isDown ? Fate.REJECTED : fates.isEmpty() ? Fate.APPLIED : fates.poll();
        switch (fate) {
            case APPLIED -> {
                return CompletableFuture.completedFuture(apply(operation));
            }
            case REJECTED -> {
                return CompletableFuture.completedFuture(new Rejection(ErrorReason.NO_QUORUM, "too few are there"));
            }
            case UNKNOWN_BUT_APPLIED -> apply(operation);
            case APPLIED_NO_RESPONSE -> {
                apply(operation);
                return new CompletableFuture<>();
            }
            case UNKNOWN_AND_LATE -> late.add(() -> apply(operation));
            case HELD -> {
                var response = new CompletableFuture<WriteReply>();
                late.add(() -> response.complete(apply(operation)));
                return response;
            }
            case UNKNOWN_AND_LOST -> {}
        }
        return CompletableFuture.completedFuture(new WriteReply.Unknown("no response in time"));
    }

    @Override
    public synchronized CompletionStage<GetReply> read(
            PartitionId partition, List<byte[]> keys, ReadLevel level, long deadlineNanos) {
        if (isDown) {
            return CompletableFuture.completedFuture(new Rejection(ErrorReason.NO_PRIMARY, "nobody leads"));
        }
        var outcomes = new ArrayList<GetOutcome>();
        for (byte[] key : keys) {
            var outcome = GetOutcome.newBuilder();
            Optional.ofNullable(data.get(ByteString.copyFrom(key)))
                    .ifPresent(
                            value -> outcome.getValueBuilder().setValue(value).setVersion(1));
            outcomes.add(outcome.build());
        }
        return CompletableFuture.completedFuture(new GetReply.Found(outcomes, 0));
    }

    private WriteReply apply(byte[] operation) {
        TransactionRequest transaction;
        try {
            transaction = Operation.parseFrom(operation).getTransaction();
        } catch (InvalidProtocolBufferException e) {
            throw new IllegalArgumentException(e);
        }
        boolean holds = transaction.getComparesList().stream().allMatch(this::holds);
        var writes = holds ? transaction.getThenOperationsList() : transaction.getElseOperationsList();
        for (TransactionOperation write : writes) {
            if (write.hasDelete()) {
                data.remove(write.getDelete().getKey());
            } else {
                data.put(write.getSet().getKey(), write.getSet().getValue());
            }
        }
        return new WriteReply.Done(
                Outcome.newBuilder()
                        .setTransaction(TransactionResponse.newBuilder().setSucceeded(holds))
                        .build()
                        .toByteArray(),
                0);
    }

    private boolean holds(Compare compare) {
        ByteString value = data.get(compare.getKey());
        var condition = compare.getCondition();
        return switch (condition.getKindCase()) {
            case EXISTS -> (value != null) == condition.getExists();
            case VALUE -> condition.getValue().equals(value);
            default -> throw new IllegalArgumentException("not needed here: " + compare);
        };
    }

    @Override
    public long nowMillis() {
        return System.currentTimeMillis();
    }
}
