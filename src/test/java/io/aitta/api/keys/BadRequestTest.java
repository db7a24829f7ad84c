package io.aitta.api.keys;

import static io.aitta.api.Rejections.rejected;
import static io.aitta.api.Requests.append;
import static io.aitta.api.Requests.delete;
import static io.aitta.api.Requests.exists;
import static io.aitta.api.Requests.expire;
import static io.aitta.api.Requests.get;
import static io.aitta.api.Requests.hasValue;
import static io.aitta.api.Requests.increment;
import static io.aitta.api.Requests.persist;
import static io.aitta.api.Requests.set;
import static io.aitta.api.Requests.timeToLive;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.api.FakeTopology;
import io.aitta.api.OpenServer;
import io.aitta.api.Requests;
import io.aitta.common.ApiEnums;
import io.aitta.proto.v1.Condition;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.MultiDeleteRequest;
import io.aitta.proto.v1.ReadConsistency;
import io.aitta.proto.v1.RequestHeader;
import io.aitta.proto.v1.TableOptions;
import io.grpc.Status.Code;
import java.util.List;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Checks that each invalid request is rejected with its own reason, before any partition is called. */
class BadRequestTest {
    private final OpenServer open = new OpenServer();
    private final KvGrpc.KvBlockingStub kv = KvGrpc.newBlockingStub(open.channel);

    @AfterEach
    void nothing_reached_a_partition() throws Exception {
        open.close();
        assertThat(open.partitions.writes).isEmpty();
        assertThat(open.partitions.reads).isEmpty();
    }

    @Test
    void noOperationTakesAnEmptyKey() {
        List<ThrowingCallable> calls = List.of(
                () -> kv.get(get("").build()),
                () -> kv.exists(exists("").build()),
                () -> kv.timeToLive(timeToLive("").build()),
                () -> kv.set(set("", "v").build()),
                () -> kv.delete(delete("").build()),
                () -> kv.append(append("", "v").build()),
                () -> kv.increment(increment("", 1).build()),
                () -> kv.expire(expire("", 1).build()),
                () -> kv.persist(persist("").build()));
        calls.forEach(
                call -> rejected(call).with(Code.INVALID_ARGUMENT, "EMPTY_KEY").blaming("key"));
    }

    @Test
    void noWriteCanChangeASystemTable() {
        List<ThrowingCallable> calls = List.of(
                () -> kv.set(set("k", "v").setTable("_meta").build()),
                () -> kv.delete(delete("k").setTable("_meta").build()),
                () -> kv.append(append("k", "v").setTable("_meta").build()),
                () -> kv.increment(increment("k", 1).setTable("_meta").build()),
                () -> kv.expire(expire("k", 1).setTable("_meta").build()),
                () -> kv.persist(persist("k").setTable("_meta").build()),
                () -> kv.multiDelete(
                        MultiDeleteRequest.newBuilder().setTable("_meta").build()));
        calls.forEach(call -> rejected(call).with(Code.FAILED_PRECONDITION, "TABLE_PROTECTED"));
    }

    @Test
    void aTimeToLiveOfZeroIsRejected() {
        rejected(() -> kv.expire(expire("k", 0).build()))
                .with(Code.INVALID_ARGUMENT, "BAD_TIME_TO_LIVE")
                .blaming("time_to_live_millis")
                .saying("Persist");
    }

    @Test
    void anEmptyConditionIsRejected() {
        rejected(() -> kv.set(set("k", "v")
                        .setCondition(Condition.getDefaultInstance())
                        .build()))
                .with(Code.INVALID_ARGUMENT, "BAD_CONDITION")
                .blaming("condition");
        rejected(() -> kv.delete(
                        delete("k").setCondition(Condition.getDefaultInstance()).build()))
                .with(Code.INVALID_ARGUMENT, "BAD_CONDITION")
                .blaming("condition");
    }

    @Test
    void aConditionIsNoLargerThanAValueAndCountsTowardTheRequest() {
        rejected(() -> kv.delete(
                        delete("k").setCondition(hasValue("v".repeat(524_289))).build()))
                .with(Code.INVALID_ARGUMENT, "VALUE_TOO_LARGE")
                .blaming("condition.value");
        String half = "v".repeat(524_288);
        rejected(() -> kv.set(set("k", half).setCondition(hasValue(half)).build()))
                .with(Code.INVALID_ARGUMENT, "REQUEST_TOO_LARGE")
                .saying("1,048,576");
    }

    @Test
    void everyWriteRespectsTheValueSizeLimitOfItsTable() {
        var options = TableOptions.newBuilder().setMaxValueBytes(10).build();
        open.topology.publish(FakeTopology.of(4, "default", 16, options));
        rejected(() -> kv.set(set("k", "v".repeat(11)).build()))
                .with(Code.INVALID_ARGUMENT, "VALUE_TOO_LARGE")
                .saying("11 bytes", "'default'", "max-value-bytes");
        rejected(() -> kv.append(append("k", "v".repeat(11)).build())).with(Code.INVALID_ARGUMENT, "VALUE_TOO_LARGE");
    }

    @Test
    void anUnknownAcknowledgementIsRejected() {
        var header = RequestHeader.newBuilder().setAcknowledgementValue(99);
        rejected(() -> kv.increment(increment("k", 1).setHeader(header).build()))
                .with(Code.INVALID_ARGUMENT, "BAD_ACKNOWLEDGEMENT")
                .blaming("header.acknowledgement");
        rejected(() -> kv.multiDelete(MultiDeleteRequest.newBuilder()
                        .setTable("default")
                        .setHeader(header)
                        .addKeys(Requests.utf8("k"))
                        .build()))
                .with(Code.INVALID_ARGUMENT, "BAD_ACKNOWLEDGEMENT");
    }

    @Test
    void aStalenessLimitNeedsAnEventualRead() {
        for (var consistency :
                List.of(ReadConsistency.READ_CONSISTENCY_STRONG, ReadConsistency.READ_CONSISTENCY_SESSION)) {
            rejected(() -> kv.get(get("k").setConsistency(consistency)
                            .setMaxStalenessMillis(5)
                            .build()))
                    .with(Code.INVALID_ARGUMENT, "BAD_CONSISTENCY")
                    .blaming("max_staleness_millis")
                    .saying("this read is " + ApiEnums.shortName(consistency));
        }
        rejected(() -> kv.get(get("k").setMaxStalenessMillis(5).build()))
                .with(Code.INVALID_ARGUMENT, "BAD_CONSISTENCY")
                .saying("the table's default");
    }
}
