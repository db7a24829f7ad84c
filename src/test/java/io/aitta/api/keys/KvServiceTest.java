package io.aitta.api.keys;

import static io.aitta.api.Rejections.rejected;
import static io.aitta.api.Requests.delete;
import static io.aitta.api.Requests.get;
import static io.aitta.api.Requests.set;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.FakePartitions;
import io.aitta.api.FakeTopology;
import io.aitta.api.OpenServer;
import io.aitta.api.Rejections;
import io.aitta.common.NewTables;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RejectedOutcome;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.GetRequest;
import io.aitta.proto.v1.GetResponse;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.MultiDeleteRequest;
import io.aitta.proto.v1.PartitionRoute;
import io.aitta.proto.v1.ReadConsistency;
import io.aitta.proto.v1.RequestHeader;
import io.aitta.proto.v1.Session;
import io.aitta.proto.v1.SetRequest;
import io.aitta.proto.v1.Topology;
import io.grpc.Status.Code;
import java.util.EnumSet;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

class KvServiceTest {
    private final OpenServer open = new OpenServer();
    private final KvGrpc.KvBlockingStub kv = KvGrpc.newBlockingStub(open.channel);

    @AfterEach
    void close() throws Exception {
        open.close();
    }

    @Test
    void aValueThatWasSetIsReadUntilItIsDeleted() {
        long version = kv.set(set("greeting", "hello").build()).getVersion();
        GetResponse found = kv.get(get("greeting").build());
        assertThat(found.getFound()).isTrue();
        assertThat(found.getValue().toStringUtf8()).isEqualTo("hello");
        assertThat(found.getVersion()).isEqualTo(version);
        assertThat(kv.delete(delete("greeting").build()).getExisted()).isTrue();
        assertThat(kv.delete(delete("greeting").build()).getExisted()).isFalse();
        assertThat(kv.get(get("greeting").build()).getFound()).isFalse();
    }

    @Test
    void emptyValuesAndTheLargestKeysAndValuesAreAccepted() {
        kv.set(set("empty", "").build());
        assertThat(kv.get(get("empty").build()).getFound()).isTrue();
        var key = ByteString.copyFrom(new byte[1024]);
        var value = ByteString.copyFrom(new byte[524_288]);
        kv.set(SetRequest.newBuilder()
                .setTable("default")
                .setKey(key)
                .setValue(value)
                .build());
        assertThat(kv.get(GetRequest.newBuilder()
                                .setTable("default")
                                .setKey(key)
                                .build())
                        .getValue())
                .isEqualTo(value);
    }

    @Test
    void aRequestGoesToThePartitionOfItsKeyWithItsLevel() {
        kv.set(set("user:{42}:name", "x").build());
        kv.get(get("user:{42}:name")
                .setConsistency(ReadConsistency.READ_CONSISTENCY_EVENTUAL)
                .build());
        int partition = NewTables.partitionOf("42".getBytes(), 16);
        assertThat(open.partitions.writes.peek().partition().partition()).isEqualTo(partition);
        assertThat(open.partitions.writes.peek().partition().tableEpoch()).isEqualTo(1);
        assertThat(open.partitions.reads.peek())
                .isEqualTo(new FakePartitions.Read(open.partitions.writes.peek().partition(), 1, ReadLevel.EVENTUAL));
    }

    @Test
    void anEmptyKeyIsRejected() {
        rejected(() -> kv.set(set("", "x").build()))
                .with(Code.INVALID_ARGUMENT, "EMPTY_KEY")
                .blaming("key");
        rejected(() -> kv.get(get("").build())).with(Code.INVALID_ARGUMENT, "EMPTY_KEY");
        rejected(() -> kv.delete(delete("").build())).with(Code.INVALID_ARGUMENT, "EMPTY_KEY");
        assertThat(open.partitions.writes).isEmpty();
    }

    @Test
    void anOversizeKeyOrValueIsRejectedWithBothSizes() {
        rejected(() -> kv.set(set("k".repeat(1025), "x").build()))
                .with(Code.INVALID_ARGUMENT, "KEY_TOO_LARGE")
                .blaming("key")
                .saying("1,025", "1,024", "aitta.limits.key-bytes");
        rejected(() -> kv.set(set("k", "v".repeat(524_289)).build()))
                .with(Code.INVALID_ARGUMENT, "VALUE_TOO_LARGE")
                .blaming("value")
                .saying("524,289", "524,288");
        assertThat(open.partitions.writes).isEmpty();
    }

    @Test
    void anUnknownTableIsRejectedWithAListOfTheExistingTables() {
        rejected(() -> kv.get(get("k").setTable("defualt").build()))
                .with(Code.NOT_FOUND, "TABLE_NOT_FOUND")
                .saying("'defualt'", "'aitta table list'");
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "a/b", "ä", "two words", "-dash", "tab\there", "@", "nul\0", "_"})
    void aTableNameWithOddCharactersIsRejected(String name) {
        rejected(() -> kv.get(get("k").setTable(name).build()))
                .with(Code.INVALID_ARGUMENT, "BAD_TABLE_NAME")
                .blaming("table");
    }

    @Test
    void aVeryLongTableNameIsTruncatedInTheError() {
        var rejection = rejected(
                        () -> kv.get(get("k").setTable("x".repeat(100_000)).build()))
                .with(Code.INVALID_ARGUMENT, "BAD_TABLE_NAME");
        assertThat(rejection.failure().getStatus().getDescription()).hasSizeLessThan(300);
    }

    @Test
    void systemTablesCannotBeWritten() {
        rejected(() -> kv.set(set("k", "v").setTable("_meta").build()))
                .with(Code.FAILED_PRECONDITION, "TABLE_PROTECTED");
        rejected(() -> kv.delete(delete("k").setTable("_meta").build()))
                .with(Code.FAILED_PRECONDITION, "TABLE_PROTECTED");
    }

    @Test
    void anUnknownReadLevelIsRejected() {
        rejected(() -> kv.get(get("k").setConsistencyValue(99).build()))
                .with(Code.INVALID_ARGUMENT, "BAD_CONSISTENCY")
                .blaming("consistency");
    }

    @Test
    void theSessionIsSentWithTheOperation() {
        var id = ByteString.copyFrom(new byte[16]);
        var session = Session.newBuilder()
                .setClientId(id)
                .setSequence(5)
                .setAcknowledgedBelow(4)
                .setStartedMillis(99);
        kv.set(set("k", "v")
                .setHeader(RequestHeader.newBuilder().setSession(session))
                .build());
        var stamp = open.partitions.writes.peek().operation().getSession();
        assertThat(stamp.getClientId()).isEqualTo(id);
        assertThat(stamp.getSequence()).isEqualTo(5);
        assertThat(stamp.getAcknowledgedBelow()).isEqualTo(4);
        assertThat(stamp.getStartedMillis()).isEqualTo(99);
    }

    @Test
    void aSessionWithoutAProperIdentityIsRejected() {
        var session =
                Session.newBuilder().setClientId(ByteString.copyFromUtf8("me")).setSequence(1);
        var header = RequestHeader.newBuilder().setSession(session);
        rejected(() -> kv.set(set("k", "v").setHeader(header).build()))
                .with(Code.INVALID_ARGUMENT, "INVALID_SESSION")
                .blaming("header.session.client_id");
        header.getSessionBuilder()
                .setClientId(ByteString.copyFrom(new byte[16]))
                .setSequence(0);
        rejected(() -> kv.set(set("k", "v").setHeader(header).build())).blaming("header.session.sequence");
        header.getSessionBuilder().setSequence(2).setAcknowledgedBelow(3);
        rejected(() -> kv.set(set("k", "v").setHeader(header).build())).blaming("header.session.acknowledged_below");
    }

    @ParameterizedTest
    @EnumSource(
            names = {
                "NO_QUORUM",
                "NO_PRIMARY",
                "DISK_STALLED",
                "PARTITION_NOT_FOUND",
                "TOO_STALE",
                "STOPPING",
                "OVERLOADED",
                "DISK_FULL",
                "SCAN_EXPIRED",
                "DEADLINE_EXCEEDED"
            })
    void everyRejectionOfAPartitionKeepsItsReason(ErrorReason reason) {
        open.partitions.onWrite = (partition, operation) -> CompletableFuture.completedFuture(rejectedWrite(reason));
        open.partitions.onRead =
                (partition, keys) -> CompletableFuture.completedFuture(new Rejection(reason, "because"));
        Code code = switch (reason) {
            case NO_QUORUM, NO_PRIMARY, DISK_STALLED, PARTITION_NOT_FOUND, TOO_STALE, STOPPING -> Code.UNAVAILABLE;
            case OVERLOADED, DISK_FULL -> Code.RESOURCE_EXHAUSTED;
            case SCAN_EXPIRED -> Code.FAILED_PRECONDITION;
            default -> Code.DEADLINE_EXCEEDED;
        };
        var rejections = new Rejections[] {
            rejected(() -> kv.set(set("k", "v").build())), rejected(() -> kv.get(get("k").build()))
        };
        for (var rejection : rejections) {
            rejection.with(code, reason.name()).saying("because");
            if (reason != ErrorReason.DEADLINE_EXCEEDED && reason != ErrorReason.SCAN_EXPIRED) {
                rejection.toBeRetried();
            }
        }
    }

    @Test
    void anUnknownOutcomeIsReportedAsUnknown() {
        open.partitions.onWrite = (partition, operation) ->
                CompletableFuture.completedFuture(new WriteReply.Unknown("the primary went away"));
        rejected(() -> kv.set(set("k", "v").build()))
                .with(Code.UNKNOWN, "OUTCOME_UNKNOWN")
                .saying("the primary went away");
    }

    @Test
    void anUnknownOutcomeIsToBeRetriedIfTheWriteHasARequestId() {
        open.partitions.onWrite = (partition, operation) ->
                CompletableFuture.completedFuture(new WriteReply.Unknown("the primary went away"));
        var withId = RequestHeader.newBuilder().setRequestId("id");
        rejected(() -> kv.set(set("k", "v").setHeader(withId).build()))
                .with(Code.UNAVAILABLE, "OUTCOME_UNKNOWN")
                .toBeRetried();
        var batch = MultiDeleteRequest.newBuilder()
                .setHeader(withId)
                .setTable(set("k", "v").getTable());
        rejected(() -> kv.multiDelete(
                        batch.addKeys(ByteString.copyFromUtf8("k")).build()))
                .with(Code.UNAVAILABLE, "OUTCOME_UNKNOWN")
                .saying("1 of 1 keys may not be written");
    }

    /** Reasons from 88 to 93 are those of client libraries. */
    @Test
    void exactlyTheErrorsThatARetryMayHelpHaveTheTwoCodesOfTheServiceConfig() {
        for (ErrorReason reason : EnumSet.complementOf(EnumSet.of(ErrorReason.UNRECOGNIZED))) {
            var error = ApiException.of(reason, "because");
            boolean isRetried = List.of("UNAVAILABLE", "RESOURCE_EXHAUSTED")
                    .contains(error.code().name());
            if (reason.getNumber() < 88 || reason.getNumber() > 93) {
                assertThat(isRetried).as(reason.name()).isEqualTo(error.retryMillis() > 0);
            }
        }
    }

    @Test
    void aRejectionDuringApplyReachesTheClientUnchanged() {
        var rejection = Outcome.newBuilder()
                .setRejected(RejectedOutcome.newBuilder()
                        .setReason(ErrorReason.SESSION_EXPIRED)
                        .setMessage("begin a new one")
                        .setSessionsFromMillis(77));
        open.partitions.onWrite = (partition, operation) -> CompletableFuture.completedFuture(
                new WriteReply.Done(rejection.build().toByteArray(), 0));
        var response = rejected(() -> kv.set(set("k", "v").build()))
                .with(Code.FAILED_PRECONDITION, "SESSION_EXPIRED")
                .saying("begin a new one");
        assertThat(OpenServer.detail(response.failure(), com.google.rpc.ErrorInfo.class)
                        .getMetadataMap())
                .containsEntry("sessions_from_millis", "77");
    }

    @Test
    void onlyAClientWithAnOlderEpochGetsTheRoute() {
        int partition = NewTables.partitionOf("k".getBytes(), 16);
        var route = PartitionRoute.newBuilder()
                .setPartition(partition)
                .setPrimaryNode("n1")
                .setEndpoint("10.0.0.1:7400")
                .build();
        var older = kv.get(
                get("k").setHeader(RequestHeader.newBuilder().setEpoch(2)).build());
        assertThat(older.getHeader().getEpoch()).isEqualTo(3);
        assertThat(older.getHeader().getRoute()).isEqualTo(route);
        var same = kv.get(
                get("k").setHeader(RequestHeader.newBuilder().setEpoch(3)).build());
        assertThat(same.getHeader().getEpoch()).isEqualTo(3);
        assertThat(same.getHeader().hasRoute()).isFalse();
        assertThat(kv.get(get("k").build()).getHeader().hasRoute()).isFalse();
    }

    @Test
    void aNewTopologyIsFollowedAtOnce() {
        open.topology.publish(FakeTopology.of(4, "other", 1));
        rejected(() -> kv.get(get("k").build())).with(Code.NOT_FOUND, "TABLE_NOT_FOUND");
        assertThat(kv.get(get("k").setTable("other").build()).getHeader().getEpoch())
                .isEqualTo(4);
    }

    @Test
    void aNodeWithoutATopologyDoesNotReportTheTableAsMissing() {
        open.topology.publish(Topology.getDefaultInstance());
        rejected(() -> kv.get(get("k").build()))
                .with(Code.UNAVAILABLE, "STARTING")
                .saying("this node is starting")
                .toBeRetried();
    }

    private static WriteReply rejectedWrite(ErrorReason reason) {
        return new Rejection(reason, "because");
    }
}
