package io.aitta.api.locks;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.api.ApiException;
import io.aitta.api.leases.AcquireListener;
import io.aitta.kv.Operations;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.v1.AcquireResponse;
import io.aitta.proto.v1.Claim;
import io.aitta.proto.v1.ResponseHeader;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.proto.v1.TransactionResponse;
import io.aitta.proto.v1.TransactionResult;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;

/** What an acquisition writes, and the limit on lease records, which a real node would take thousands of locks to reach. */
class RecordWaitersTest implements RecordWaiters.Environment, AcquireListener {
    private static final LockKeys LOCK = new LockKeys("jobs", copyFromUtf8("a"));
    private static final Claim CLAIM =
            Claim.newBuilder().setId("c").setLeaseMillis(10_000).build();

    private final List<String> events = new ArrayList<>();
    private TransactionRequest sent;
    private Consumer<TransactionResponse> respond;

    @Test
    void aRecordIsCountedWhenItIsWrittenAndNoLongerWhenItIsRemoved() {
        acquire(LeaseRecord.MAX_TABLE_BYTES - 1);

        var record = new LeaseRecord(LOCK);
        assertThat(events).isEmpty();
        assertThat(countedBy(sent))
                .isPositive()
                .isEqualTo(-countedBy(record.release(CLAIM).build()))
                .isEqualTo(-countedBy(record.remove(7, CLAIM).build()));
        assertThat(countedBy(record.replace(7, Optional.of(CLAIM), Optional.of(CLAIM))
                        .build()))
                .isZero();
    }

    @Test
    void aCallReadsAFreeLockWithoutALogEntry() {
        new RecordWaiters(LOCK, this).add(new RecordWaiters.Waiter(CLAIM, "", Long.MAX_VALUE, this));

        assertThat(Operations.onlyReads(Operation.newBuilder().setTransaction(sent)))
                .isTrue();
    }

    @Test
    void aTableAtTheLimitGetsNoFurtherRecord() {
        acquire(LeaseRecord.MAX_TABLE_BYTES);

        assertThat(events).singleElement().asString().startsWith("too many locks of table 'jobs'");
        assertThat(sent.getThenOperationsList()).allMatch(operation -> operation.hasGet());
    }

    private void acquire(long tableBytes) {
        new RecordWaiters(LOCK, this).add(new RecordWaiters.Waiter(CLAIM, "", 0, this));
        var missing = TransactionResult.getDefaultInstance();
        var freeLock = TransactionResponse.newBuilder()
                .setSucceeded(true)
                .addResults(missing)
                .addResults(missing);
        respond.accept(freeLock.build());
        respond.accept(freeLock.setResults(1, missing.toBuilder().setValue(copyFromUtf8("" + tableBytes)))
                .build());
    }

    private static long countedBy(TransactionRequest request) {
        return request.getThenOperations(1).getIncrement().getAmount();
    }

    @Override
    public long nanos() {
        return 0;
    }

    @Override
    public String newOwner() {
        return "owner";
    }

    @Override
    public int recoveries() {
        return 0;
    }

    @Override
    public void run(TransactionRequest request, Consumer<TransactionResponse> then, Consumer<ApiException> onFailure) {
        sent = request;
        respond = then;
    }

    @Override
    public Runnable awaitChange(ResponseHeader since, long delayNanos, Runnable then) {
        throw new AssertionError("the lock is free");
    }

    @Override
    public void onWaiting() {
        events.add("waiting");
    }

    @Override
    public void onAcquired(AcquireResponse response) {
        events.add("acquired");
    }

    @Override
    public void onTimeout() {
        events.add("timeout");
    }

    @Override
    public void onFailure(ApiException error) {
        events.add(error.message());
    }
}
