package io.aitta.api.locks;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.keys.LeaseId;
import io.aitta.kv.Commands;
import io.aitta.kv.MemoryState;
import io.aitta.kv.MemoryTable;
import io.aitta.kv.Operations;
import io.aitta.kv.types.Value;
import io.aitta.proto.record.v1.LeaseOperation;
import io.aitta.proto.record.v1.LeaseOutcome;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.SetRequest;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.proto.v1.TransactionResponse;
import io.aitta.storage.rocksdb.ReplicaStore.Row;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;

/** A lease of ten seconds meets the rare events that the simulator lacks, in tables that are in memory. */
class KeyLeaseFaultsTest implements KeyLeases.Environment {
    private static final LeaseId ID = LeaseId.of(1, 10_000, "ann");
    private static final LockKeys KEYS = KeyLeases.keysOf("jobs", ID);

    private final KeyLeases leases = new KeyLeases(this);
    private final LeaseReaper reaper = new LeaseReaper();

    private MemoryState meta = new MemoryState();
    private MemoryState table = new MemoryState();
    private int recoveries;

    /** May throw the error of an operation. */
    private Consumer<LeaseOperation> beforeOperation = operation -> {};

    private Runnable afterOperation = () -> {};

    @Test
    void theFormatsOfIdsAndRecordsAreFixed() {
        grant();

        assertThat(ID.text()).startsWith("000000000000000100002710").hasSize(32);
        assertThat(ID.mayBeOf("ann")).isTrue();
        assertThat(ID.mayBeOf("bob")).isFalse();
        assertThat(records().getFirst().value().bytes()).asString().isEqualTo("lock " + ID.text() + " 10000ms ");
    }

    @Test
    void aRestoreDuringTheEndOfALeaseDoesNotBringItsKeysBackForGood() {
        grant();
        MemoryState backup = table;
        table = new MemoryState();
        afterOperation = () -> {
            afterOperation = () -> {};
            table = backup;
            adopt();
        };
        leases.revoke(KEYS).toCompletableFuture().join();
        assertThat(keys()).isEqualTo(3);
        assertThat(isAlive()).isFalse();

        passes(0, 2);
        assertThat(keys()).isZero();
        assertThat(records()).isEmpty();
    }

    @Test
    void theKeysOfTheTableBeforeARestoreDoNotStandForThoseAfterIt() {
        grant();
        MemoryState backup = table;
        table = new MemoryState();
        run("jobs", LeaseOperation.newBuilder().setId(ID.text()).setCreate(true).build());
        beforeOperation = operation -> table = operation.hasDelete() ? backup : table;
        assertThatThrownBy(leases.revoke(KEYS).toCompletableFuture()::join).hasMessageContaining("restored");

        passes(0, 2);
        assertThat(keys()).isZero();
    }

    @Test
    void theKeysOfALeaseWhoseRecordARecoveryHasLostStayForTheWholeLease() {
        grant();
        meta = new MemoryState();
        recoveries = 1;
        assertThat(isAlive()).isFalse();
        adopt();

        passes(0, 10);
        assertThat(keys()).isEqualTo(3);
        passes(11, 11);
        assertThat(keys()).isZero();
    }

    @Test
    void aRecoveryThatMayHaveLostKeepAlivesBeginsTheLeaseAgain() {
        grant();
        passes(0, 9);
        recoveries = 1;
        adopt();
        passes(10, 20);

        assertThat(isAlive()).isTrue();
    }

    @Test
    void aRecoveryThatTheReaperDidNotKnowYetDelaysTheDeletion() {
        grant();
        passes(0, 9);
        recoveries = 1;
        reaper.reap(records(), SECONDS.toNanos(10), 0, new Leases(this::run), leases);
        passes(11, 21);
        assertThat(keys()).isEqualTo(3);

        passes(22, 22);
        assertThat(keys()).isZero();
    }

    @Test
    void theRecordOutlastsAFailedEndUntilTheTableIsSurelyDropped() {
        grant();
        beforeOperation = operation -> {
            throw ApiException.of(ErrorReason.TABLE_NOT_FOUND, "dropped");
        };
        passes(0, 60);
        assertThat(records()).hasSize(1);

        passes(61, 75);
        assertThat(records()).isEmpty();
    }

    @Test
    void keysThatAreTooLargeForOneOperationAreDeletedInParts() {
        grant();
        beforeOperation = operation -> {
            if (operation.getDelete().getKeysCount() > 1) {
                throw ApiException.of(ErrorReason.REQUEST_TOO_LARGE, "too large");
            }
        };
        leases.revoke(KEYS).toCompletableFuture().join();

        assertThat(keys()).isZero();
    }

    @Test
    void aLeaseThatEndsBeforeItHasItsKeyIsNotGranted() {
        beforeOperation = operation -> {
            beforeOperation = later -> {};
            passes(0, 10);
        };

        assertThat(leases.grant(KEYS, _ -> {}).toCompletableFuture().join()).isFalse();
        assertThat(attach("k").getRejected().getReason()).isEqualTo(ErrorReason.LEASE_NOT_FOUND);
    }

    @Test
    void aGrantIsWithdrawnOnlyIfNoOtherAttemptHasDeliveredItsLease() {
        var unshared = new AtomicLong();
        leases.grant(KEYS, unshared::set).toCompletableFuture().join();
        leases.withdraw(KEYS, unshared.get()).toCompletableFuture().join();
        assertThat(records()).isEmpty();

        // The second attempt overtakes the first, between its record and its key.
        beforeOperation = operation -> {
            beforeOperation = later -> {};
            grant();
        };
        leases.grant(KEYS, unshared::set).toCompletableFuture().join();
        leases.withdraw(KEYS, unshared.get()).toCompletableFuture().join();

        assertThat(leases.keepAlive(KEYS).toCompletableFuture().join()).isTrue();
        assertThat(records()).hasSize(1);
    }

    @Test
    void aTableWithTooManyLeasesGetsNoFurtherOne() {
        var bytes = LeaseRecord.USED_BYTES.concat(copyFromUtf8("jobs"));
        run(meta, Commands.write("set", bytes, LeaseRecord.MAX_TABLE_BYTES));

        assertThatThrownBy(this::grant).hasMessageContaining("too many leases");
        assertThat(records()).isEmpty();
    }

    private void grant() {
        assertThat(leases.grant(KEYS, _ -> {}).toCompletableFuture().join()).isTrue();
        List.of("a", "b", "c").forEach(this::attach);
    }

    private Outcome attach(String key) {
        var set = SetRequest.newBuilder().setKey(copyFromUtf8(key)).setLease(ID.text());
        return run(table, Operations.encode(Operation.newBuilder().setSet(set), null));
    }

    private void adopt() {
        assertThat(leases.adopt("jobs", List.of(KEYS.key()))).isCompletedWithValue(true);
    }

    private boolean isAlive() {
        return leases.keepAlive(KEYS).toCompletableFuture().join();
    }

    private long keys() {
        return run(table, Commands.write("dbsize")).getRedis().getInteger();
    }

    private void passes(int firstSecond, int lastSecond) {
        for (int second = firstSecond; second <= lastSecond; second++) {
            var rows = rowsOf(List.of(KEYS.lease().key(), LeaseReaper.ageKey(recoveries)));
            reaper.reap(rows, SECONDS.toNanos(second), recoveries, new Leases(this::run), leases);
        }
    }

    private List<Row> records() {
        return rowsOf(List.of(KEYS.lease().key()));
    }

    private List<Row> rowsOf(List<ByteString> keys) {
        var rows = new ArrayList<Row>();
        for (ByteString key : keys) {
            var read = run(new LockKeys("_meta", key).read().build())
                    .toCompletableFuture()
                    .join()
                    .getResults(0);
            if (read.getExisted()) {
                rows.add(new Row(key, new Value(read.getValue().toByteArray(), read.getVersion(), 0)));
            }
        }
        return rows;
    }

    private static Outcome run(MemoryState state, byte[] operation) {
        return MemoryTable.runOnce(List.of(state), 1, operation);
    }

    @Override
    public CompletionStage<TransactionResponse> run(TransactionRequest request) {
        var state = request.getTable().equals("_meta") ? meta : table;
        return CompletableFuture.completedFuture(
                run(state, Operations.transaction(request, null)).getTransaction());
    }

    @Override
    public CompletionStage<LeaseOutcome> run(String name, LeaseOperation lease) {
        return CompletableFuture.completedFuture(lease).thenApply(operation -> {
            beforeOperation.accept(operation);
            var outcome = run(table, Operations.encode(Operation.newBuilder().setLease(operation), null));
            afterOperation.run();
            return outcome.getLease();
        });
    }

    @Override
    public int recoveries() {
        return recoveries;
    }
}
