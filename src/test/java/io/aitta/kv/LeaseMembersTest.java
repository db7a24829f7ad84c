package io.aitta.kv;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.kv.leases.LeaseMembers;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.proto.record.v1.LeaseOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.SetRequest;
import io.aitta.proto.v1.TransactionRequest;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** The limits of a lease, and keys that resemble its own, at a coordinator whose node has no replica of the table. */
class LeaseMembersTest {
    private static final String LEASE = "0123456789abcdef".repeat(2);

    private final MemoryTable table = new MemoryTable(4);
    private int maxRequestBytes = 64 << 20;

    @BeforeEach
    void grant() {
        run(Operation.newBuilder()
                .setLease(LeaseOperation.newBuilder().setId(LEASE).setCreate(true)));
    }

    @Test
    void aFullLeaseRejectsAFurtherKeyAndEndsInOneOperation() {
        for (int from = 0; from < LeaseMembers.MAX_KEYS; from += 5_000) {
            assertThat(attach(from, 5_000, 1).hasTransaction()).isTrue();
        }
        assertThat(attach(0, 1, 1).hasTransaction()).as("a key that it has").isTrue();
        assertThat(attach(LeaseMembers.MAX_KEYS, 1, 1).getRejected().getReason())
                .isEqualTo(ErrorReason.LEASE_LIMIT);

        end();
        assertThat(keys()).isZero();
    }

    @Test
    void deletedKeysMakeRoomForeverWhileHalfOfTheLimitIsFree() {
        maxRequestBytes = 400_000;
        attach(0, 90, 1_000);
        for (int key = 90; key < 1_000; key += 10) {
            assertThat(attach(key, 10, 1_000).hasTransaction()).isTrue();
            for (int i = key; i < key + 10; i++) {
                table.run("del", "k" + i);
            }
        }
        assertThat(attach(1_000, 120, 1_000).getRejected().getMessage()).contains("200,000 bytes");

        assertThat(keys()).isEqualTo(90);
        end();
        assertThat(keys()).isZero();
    }

    @Test
    void attachingManyKeysAndDeletingThemTakesOnlyAFewReads() {
        attach(0, 100, 1);
        table.messages.clear();
        var sets = IntStream.range(100, 1_100)
                .mapToObj(i ->
                        SetRequest.newBuilder().setKey(copyFromUtf8("k" + i)).setLease(LEASE))
                .map(set -> Operations.encode(Operation.newBuilder().setSet(set), null));
        assertThat(table.runAll(sets.toList())).hasSize(1_000).allMatch(Outcome::hasSet);
        end();

        assertThat(table.messages).hasSizeLessThan(100);
    }

    @Test
    void aKeyThatIsAttachedAgainAndAgainCountsOnce() {
        maxRequestBytes = 20_000;
        for (int i = 0; i < 50; i++) {
            assertThat(attach(0, 1, 1_000 + i).hasTransaction()).isTrue();
        }
        end();
        assertThat(keys()).isZero();
    }

    @Test
    void anOlderKeyWithTheNameOfALeaseIsNoLease() {
        String id = "f".repeat(32);
        var key = LeaseKeys.of(id);
        for (String command : new String[] {"sadd", "set"}) {
            byte[] row = storeAsOlderRelease(key, command);

            var closed = run(Operation.newBuilder()
                    .setLease(LeaseOperation.newBuilder().setId(id).setClose(true)));

            assertThat(closed.hasLease()).as(closed.toString()).isTrue();
            assertThat(closed.getLease().getVersion()).isZero();
            assertThat(partitionOf(key).rows.get(RowLayout.value(key))).isEqualTo(row);
        }
    }

    /** Gives a key the row that a command writes for the value "x", and returns it. */
    private byte[] storeAsOlderRelease(ByteString key, String command) {
        var sameSlot = copyFromUtf8("{aitta-leases}");
        table.run(command, sameSlot, "x");
        byte[] row = partitionOf(key).rows.get(RowLayout.value(sameSlot));
        table.run("del", sameSlot);
        partitionOf(key).rows.put(RowLayout.value(key), row);
        return row;
    }

    private MemoryState partitionOf(ByteString key) {
        return table.partitions.stream()
                .filter(partition -> SlotRanges.of(partition.applied).contains(KeyHash.slotOf(key.toByteArray())))
                .findAny()
                .orElseThrow();
    }

    private Outcome attach(int first, int count, int valueBytes) {
        var request = TransactionRequest.newBuilder();
        for (int i = first; i < first + count; i++) {
            request.addThenOperationsBuilder()
                    .getSetBuilder()
                    .setKey(copyFromUtf8("k" + i))
                    .setValue(ByteString.copyFrom(new byte[valueBytes]))
                    .setLease(LEASE);
        }
        return run(Operation.newBuilder().setTransaction(request));
    }

    private void end() {
        var lease = LeaseOperation.newBuilder().setId(LEASE);
        var closed = run(Operation.newBuilder().setLease(lease.setClose(true))).getLease();
        assertThat(attach(0, 1, 1).getRejected().getReason()).isEqualTo(ErrorReason.LEASE_NOT_FOUND);
        lease.getDeleteBuilder()
                .addAllKeys(closed.getKeysList())
                .setVersion(closed.getVersion())
                .setIsLast(true);
        assertThat(run(Operation.newBuilder().setLease(lease)).hasLease()).isTrue();
    }

    private long keys() {
        return table.run("dbsize").getRedis().getInteger();
    }

    private Outcome run(Operation.Builder operation) {
        return table.run(Operations.encode(
                operation.setTable(Commands.TABLE.toBuilder().setMaxRequestBytes(maxRequestBytes)), null));
    }
}
