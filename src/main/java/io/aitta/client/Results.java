package io.aitta.client;

import com.google.protobuf.ByteString;
import io.aitta.client.TransactionResult.Step;
import io.aitta.client.transport.Failures;
import io.aitta.proto.v1.DeleteResponse;
import io.aitta.proto.v1.GetResponse;
import io.aitta.proto.v1.KeyDelete;
import io.aitta.proto.v1.KeyRead;
import io.aitta.proto.v1.KeyWrite;
import io.aitta.proto.v1.PreviousValue;
import io.aitta.proto.v1.ScanResponse;
import io.aitta.proto.v1.SetResponse;
import io.aitta.proto.v1.TimeToLiveResponse;
import io.aitta.proto.v1.TransactionOperation;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.proto.v1.TransactionResponse;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/** Converts response messages to results for callers. */
final class Results {
    private Results() {}

    static Optional<VersionedValue> found(GetResponse reply) {
        return reply.getFound()
                ? Optional.of(value(reply.getValue(), reply.getVersion(), reply.getRemainingMillis(), reply.getLease()))
                : Optional.empty();
    }

    static ReadOutcome outcome(KeyRead read) {
        if (read.hasError()) {
            return new ReadOutcome.Failed(Failures.of(read.getError()));
        }
        return read.getFound()
                ? new ReadOutcome.Found(value(read.getValue(), read.getVersion(), read.getRemainingMillis(), read.getLease()))
                : new ReadOutcome.Missing();
    }

    static WriteOutcome outcome(KeyWrite write) {
        return write.hasError()
                ? new WriteOutcome.Failed(Failures.of(write.getError()))
                : new WriteOutcome.Written(write.getVersion());
    }

    static DeleteOutcome outcome(KeyDelete delete) {
        return delete.hasError()
                ? new DeleteOutcome.Failed(Failures.of(delete.getError()))
                : new DeleteOutcome.Deleted(delete.getExisted());
    }

    static Optional<TimeToLive> timeToLive(TimeToLiveResponse reply) {
        return reply.getFound()
                ? Optional.of(new TimeToLive(reply.getVersion(), remaining(reply.getRemainingMillis()), lease(reply.getLease())))
                : Optional.empty();
    }

    static SetResult set(SetResponse reply) {
        return new SetResult(
                reply.getApplied(), reply.getVersion(), previous(reply.hasPrevious(), reply.getPrevious()));
    }

    static DeleteResult delete(DeleteResponse reply) {
        return new DeleteResult(
                reply.getApplied(),
                reply.getExisted(),
                reply.getVersion(),
                previous(reply.hasPrevious(), reply.getPrevious()));
    }

    static ScanPage page(ScanResponse reply) {
        return new ScanPage(
                entries(reply.getEntriesList()),
                reply.getCursor(),
                reply.hasUnchanged() ? Optional.of(reply.getUnchanged()) : Optional.empty());
    }

    private static List<ScanEntry> entries(List<io.aitta.proto.v1.ScanEntry> entries) {
        return entries.stream()
                .map(entry -> new ScanEntry(
                        entry.getKey(),
                        value(entry.getValue(), entry.getVersion(), entry.getRemainingMillis(), entry.getLease()),
                        entry.getType(),
                        entry.getFields()))
                .toList();
    }

    /** @param request the transaction that was sent: its operations determine the result types */
    static TransactionResult transaction(TransactionRequest.Builder request, TransactionResponse reply) {
        var done = reply.getSucceeded() ? request.getThenOperationsList() : request.getElseOperationsList();
        var steps = new ArrayList<Step>(reply.getResultsCount());
        for (int i = 0; i < reply.getResultsCount(); i++) {
            steps.add(step(done.get(i), reply.getResults(i)));
        }
        return new TransactionResult(reply.getSucceeded(), reply.getVersion(), steps);
    }

    private static Step step(TransactionOperation operation, io.aitta.proto.v1.TransactionResult result) {
        return switch (operation.getKindCase()) {
            case GET ->
                new Step.Got(
                        result.getExisted()
                                ? Optional.of(
                                        value(result.getValue(), result.getVersion(), result.getRemainingMillis(), result.getLease()))
                                : Optional.empty());
            case SET -> new Step.Set(result.getExisted(), result.getVersion());
            case DELETE -> new Step.Deleted(result.getExisted());
            case APPEND -> new Step.Appended(result.getVersion(), result.getLength());
            case INCREMENT -> new Step.Incremented(result.getVersion(), result.getNumber());
            case EXPIRE -> new Step.Expired(result.getExisted(), result.getVersion());
            case PERSIST -> new Step.Persisted(result.getExisted(), result.getVersion());
            case SCAN -> new Step.Scanned(entries(result.getEntriesList()), result.getHasMore());
            case COUNT -> new Step.Counted(result.getCount());
            case DELETE_RANGE -> new Step.RangeDeleted();
            case KIND_NOT_SET -> throw new IllegalStateException("an operation without a kind");
        };
    }

    static Optional<VersionedValue> previous(boolean present, PreviousValue previous) {
        return present
                ? Optional.of(new VersionedValue(previous.getValue(), previous.getVersion(), remaining(previous.getRemainingMillis())))
                : Optional.empty();
    }

    static VersionedValue value(ByteString bytes, long version, long remainingMillis, String lease) {
        return new VersionedValue(bytes, version, remaining(remainingMillis), lease(lease));
    }

    private static Optional<String> lease(String id) {
        return id.isEmpty() ? Optional.empty() : Optional.of(id);
    }

    /**
     * @param millis 0 (the default for an absent field) if the key never expires. Nodes round up, so a real TTL is
     *     never 0
     */
    private static Optional<Duration> remaining(long millis) {
        return millis == 0 ? Optional.empty() : Optional.of(Duration.ofMillis(millis));
    }
}
