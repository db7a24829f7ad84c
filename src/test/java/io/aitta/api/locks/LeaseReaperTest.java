package io.aitta.api.locks;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.kv.types.Value;
import io.aitta.proto.v1.Claim;
import io.aitta.proto.v1.TransactionOperation;
import io.aitta.proto.v1.TransactionResponse;
import io.aitta.proto.v1.TransactionResult;
import io.aitta.storage.rocksdb.ReplicaStore.Row;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

class LeaseReaperTest {
    private static final LockKeys LOCK = new LockKeys("jobs", copyFromUtf8("a/b"));
    private static final Claim CLAIM =
            Claim.newBuilder().setId("c").setLeaseMillis(10_000).setHolder("me").build();

    private final List<TransactionOperation> writes = new ArrayList<>();
    private final Leases leases = new Leases(request -> {
        request.getThenOperationsList().stream().filter(one -> !one.hasGet()).forEach(writes::add);
        return CompletableFuture.completedFuture(TransactionResponse.getDefaultInstance());
    });

    private LeaseReaper reaper = new LeaseReaper();

    @Test
    void theFormatOfALeaseRecordIsFixed() {
        assertThat(LOCK.lease()).isEqualTo(new LockKeys("_meta", copyFromUtf8("{leases}jobs/a/b")));
        assertThat(LockKeys.ofLease(LOCK.lease().key())).isEqualTo(LOCK);
        assertThat(LockKeys.textOf(CLAIM).toStringUtf8()).isEqualTo("lock c 10000ms me");
        assertThat(LeaseReaper.ageKey(2).toStringUtf8()).isEqualTo("{leases}/since-recovery-2");
    }

    @Test
    void aRenewalOrARestartBeginsTheLeaseAgain() {
        pass(0, 0, record(1));
        pass(9, 0, record(2));
        pass(18, 0, record(2));
        reaper = new LeaseReaper();
        pass(19, 0, record(2));
        pass(28, 0, record(2));
        assertThat(writes).isEmpty();

        pass(29, 0, record(2));
        assertThat(writes).startsWith(LockKeys.delete(LOCK.lease().key()));
    }

    @Test
    void afterARecoveryNoLockIsFreeUntilItsLeaseHasPassed() {
        pass(100, 1);
        pass(106, 1, age());
        assertThat(view("").isFreeFor(CLAIM, 0)).isFalse();

        reaper = new LeaseReaper();
        pass(0, 1, age());
        pass(3, 1, age());
        assertThat(view("").isFreeFor(CLAIM, 0)).isFalse();
        pass(4, 1, age());
        assertThat(view("").isFreeFor(CLAIM, 0)).isTrue();
        assertThat(view("lock survivor 11000ms ").isFreeFor(CLAIM, 0)).isFalse();

        pass(5, 2, age());
        assertThat(view("").isFreeFor(CLAIM, 0)).isFalse();
    }

    private void pass(int second, int recoveries, Row... rows) {
        reaper.reap(List.of(rows), SECONDS.toNanos(second), recoveries, leases, null)
                .join();
    }

    private static Row record(long version) {
        return new Row(LOCK.lease().key(), new Value(LockKeys.textOf(CLAIM).toByteArray(), version, 0));
    }

    private Row age() {
        var last = writes.get(writes.size() - 1).getSet();
        return new Row(last.getKey(), new Value(last.getValue().toByteArray(), writes.size(), 0));
    }

    /** A lock without a lease record and without a queue. */
    private LockView view(String claimInKey) {
        var missing = TransactionResult.getDefaultInstance();
        var table = TransactionResponse.newBuilder()
                .addResults(
                        missing.toBuilder().setExisted(!claimInKey.isEmpty()).setValue(copyFromUtf8(claimInKey)))
                .addResults(missing);
        var meta = TransactionResponse.newBuilder()
                .addResults(missing)
                .addResults(missing)
                .addResults(missing.toBuilder()
                        .setValue(ByteString.copyFrom(age().value().bytes())));
        return LockView.of(table.build(), meta.build(), null, 0);
    }
}
