package io.aitta.api.keys;

import static io.aitta.api.Rejections.rejected;
import static io.aitta.api.Requests.absent;
import static io.aitta.api.Requests.append;
import static io.aitta.api.Requests.delete;
import static io.aitta.api.Requests.exists;
import static io.aitta.api.Requests.expire;
import static io.aitta.api.Requests.get;
import static io.aitta.api.Requests.hasValue;
import static io.aitta.api.Requests.hasVersion;
import static io.aitta.api.Requests.increment;
import static io.aitta.api.Requests.persist;
import static io.aitta.api.Requests.set;
import static io.aitta.api.Requests.timeToLive;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.api.FakePartitions;
import io.aitta.api.FakeTopology;
import io.aitta.api.OpenServer;
import io.aitta.common.NewTables;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.proto.v1.Condition;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.Position;
import io.aitta.proto.v1.RequestHeader;
import io.aitta.proto.v1.TableOptions;
import io.grpc.Status.Code;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Tests the response of each single-key operation. */
class OneKeyTest {
    private static final RequestHeader FAST = RequestHeader.newBuilder()
            .setAcknowledgement(io.aitta.proto.v1.Acknowledgement.ACKNOWLEDGEMENT_FAST)
            .build();

    private final OpenServer open = new OpenServer();
    private final KvGrpc.KvBlockingStub kv = KvGrpc.newBlockingStub(open.channel);

    @AfterEach
    void close() throws Exception {
        open.close();
    }

    @Test
    void aKeyExistsFromItsSetToItsDelete() {
        assertThat(kv.exists(exists("k").build()).getFound()).isFalse();
        long version = kv.set(set("k", "v").build()).getVersion();
        assertThat(kv.exists(exists("k").build()).getFound()).isTrue();
        assertThat(kv.exists(exists("k").build()).getVersion()).isEqualTo(version);
        kv.delete(delete("k").build());
        assertThat(kv.exists(exists("k").build()).getVersion()).isZero();
    }

    @Test
    void aSetWhoseConditionFailsReturnsTheCurrentValue() {
        var first = kv.set(set("k", "one").setCondition(absent()).build());
        assertThat(first.getApplied()).isTrue();
        var again = kv.set(
                set("k", "two").setCondition(absent()).setReturnPrevious(true).build());
        assertThat(again.getApplied()).isFalse();
        assertThat(again.getVersion()).isEqualTo(first.getVersion());
        assertThat(again.getPrevious().getValue().toStringUtf8()).isEqualTo("one");
        var byVersion = kv.set(
                set("k", "three").setCondition(hasVersion(first.getVersion())).build());
        assertThat(byVersion.getApplied()).isTrue();
        assertThat(byVersion.hasPrevious()).as("nobody asked for it").isFalse();
        assertThat(kv.set(set("k", "four").setCondition(hasValue("three")).build())
                        .getApplied())
                .isTrue();
    }

    @Test
    void aDeleteReportsThePreviousValue() {
        long version = kv.set(set("k", "v").setTimeToLiveMillis(60_000).build()).getVersion();
        var kept = kv.delete(delete("k").setCondition(hasValue("other")).build());
        assertThat(kept.getApplied()).isFalse();
        assertThat(kept.getVersion()).isEqualTo(version);
        var gone = kv.delete(delete("k").setReturnPrevious(true).build());
        assertThat(gone.getApplied()).isTrue();
        assertThat(gone.getExisted()).isTrue();
        assertThat(gone.getVersion()).isZero();
        assertThat(gone.getPrevious().getVersion()).isEqualTo(version);
        assertThat(gone.getPrevious().getRemainingMillis()).isBetween(1L, 60_000L);
    }

    @Test
    void appendsAndIncrementsReturnTheirResults() {
        assertThat(kv.append(append("log", "ab").build()).getLength()).isEqualTo(2);
        var longer = kv.append(append("log", "cde").build());
        assertThat(longer.getLength()).isEqualTo(5);
        assertThat(kv.get(get("log").build()).getVersion()).isEqualTo(longer.getVersion());
        assertThat(kv.increment(increment("n", 5).build()).getValue()).isEqualTo(5);
        assertThat(kv.increment(increment("n", -7).build()).getValue()).isEqualTo(-2);
        assertThat(kv.get(get("n").build()).getValue().toStringUtf8()).isEqualTo("-2");
    }

    @Test
    void aRejectionByAReplicaHasTheStatusOfItsReason() {
        kv.set(set("k", "abc").build());
        rejected(() -> kv.increment(increment("k", 1).build())).with(Code.FAILED_PRECONDITION, "NOT_A_NUMBER");
        kv.set(set("k", Long.toString(Long.MAX_VALUE)).build());
        rejected(() -> kv.increment(increment("k", 1).build())).with(Code.FAILED_PRECONDITION, "OVERFLOW");
        kv.set(set("k", "v".repeat(500_000)).build());
        rejected(() -> kv.append(append("k", "v".repeat(30_000)).build()))
                .with(Code.INVALID_ARGUMENT, "VALUE_TOO_LARGE");
    }

    @Test
    void aTimeToLiveCanBeReadRemovedAndSet() {
        kv.set(set("k", "v").setTimeToLiveMillis(60_000).build());
        assertThat(kv.get(get("k").build()).getRemainingMillis()).isBetween(1L, 60_000L);
        assertThat(kv.timeToLive(timeToLive("k").build()).getRemainingMillis()).isBetween(1L, 60_000L);
        assertThat(kv.persist(persist("k").build()).getExisted()).isTrue();
        var forever = kv.timeToLive(timeToLive("k").build());
        assertThat(forever.getFound()).isTrue();
        assertThat(forever.hasRemainingMillis()).isFalse();
        long version = kv.expire(expire("k", 90_000).build()).getVersion();
        var limited = kv.timeToLive(timeToLive("k").build());
        assertThat(limited.getVersion()).isEqualTo(version);
        assertThat(limited.getRemainingMillis()).isBetween(60_001L, 90_000L);
        assertThat(kv.expire(expire("missing", 1).build()).getExisted()).isFalse();
        assertThat(kv.persist(persist("missing").build()).getExisted()).isFalse();
    }

    @Test
    void aNodeWhoseClockIsWrongReportsTimesToLiveByTheExpiryClock() {
        for (long ahead : new long[] {-3_600_000, 3_600_000}) {
            open.partitions.aheadMillis = ahead;
            kv.set(set("k", "v").setTimeToLiveMillis(60_000).build());
            assertThat(kv.get(get("k").build()).getRemainingMillis()).isBetween(20_000L, 60_000L);
            assertThat(kv.timeToLive(timeToLive("k").build()).getRemainingMillis())
                    .isBetween(20_000L, 60_000L);
            var replaced = kv.set(set("k", "w").setReturnPrevious(true).build());
            assertThat(replaced.getPrevious().getRemainingMillis()).isBetween(20_000L, 60_000L);
        }
    }

    @Test
    void anOverflowingTimeToLiveNeverExpires() {
        kv.set(set("k", "v").setTimeToLiveMillis(-1).build());
        assertThat(kv.get(get("k").build()).hasRemainingMillis()).isFalse();
    }

    @Test
    void theTablesDefaultTimeToLiveAppliesIfARequestHasNone() {
        var options = TableOptions.newBuilder().setDefaultTimeToLiveMillis(60_000);
        open.topology.publish(FakeTopology.of(4, "default", 16, options.build()));
        kv.set(set("default", "v").build());
        kv.set(set("never", "v").setTimeToLiveMillis(0).build());
        kv.append(append("appended", "v").build());
        kv.increment(increment("counted", 1).build());
        for (String key : new String[] {"default", "appended", "counted"}) {
            assertThat(kv.get(get(key).build()).getRemainingMillis()).as(key).isBetween(1L, 60_000L);
        }
        assertThat(kv.get(get("never").build()).hasRemainingMillis()).isFalse();
    }

    @Test
    void everyResponseHasThePositionOfItsPartition() {
        int partition = NewTables.partitionOf("k".getBytes(), 16);
        var first = Position.newBuilder()
                .setPartition(partition)
                .setIndex(1)
                .setTableEpoch(1)
                .build();
        assertThat(kv.set(set("k", "1").build()).getHeader().getPositionsList()).containsExactly(first);
        assertThat(kv.get(get("k").build()).getHeader().getPositionsList()).containsExactly(first);
        assertThat(kv.increment(increment("k", 1).setHeader(FAST).build())
                        .getHeader()
                        .getPositionsList())
                .containsExactly(first.toBuilder().setIndex(2).build());
    }

    @Test
    void theResponseToAFastWriteHasNoResult() {
        kv.set(set("k", "1").build());
        var set = kv.set(set("k", "2").setReturnPrevious(true).setHeader(FAST).build());
        assertThat(set.getApplied()).isTrue();
        assertThat(set.getVersion()).isZero();
        assertThat(set.hasPrevious()).isFalse();
        var perhaps = kv.set(set("k", "3")
                .setCondition(Condition.newBuilder().setExists(true))
                .setHeader(FAST)
                .build());
        assertThat(perhaps.getApplied()).as("nobody knows yet").isFalse();
        assertThat(kv.delete(delete("k").setCondition(absent()).setHeader(FAST).build())
                        .getApplied())
                .isFalse();
        var incremented = kv.increment(increment("k", 1).setHeader(FAST).build());
        assertThat(incremented.getVersion()).isZero();
        assertThat(incremented.getValue()).isZero();
        assertThat(kv.get(get("k").build()).getValue().toStringUtf8()).isEqualTo("4");
        assertThat(open.partitions.writes)
                .extracting(FakePartitions.Write::acknowledgement)
                .startsWith(Acknowledgement.QUORUM, Acknowledgement.FAST);
    }
}
