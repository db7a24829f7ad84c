package io.aitta.api.scan;

import static io.aitta.api.Rejections.rejected;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.google.rpc.ErrorInfo;
import io.aitta.api.OpenServer;
import io.aitta.partition.replica.requests.CountReply;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.DeleteRangeOutcome;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RejectedOutcome;
import io.aitta.proto.v1.CountRequest;
import io.aitta.proto.v1.DeleteRangeRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.FlushRequest;
import io.aitta.proto.v1.KeyRange;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.Position;
import io.aitta.proto.v1.RequestHeader;
import io.aitta.proto.v1.Session;
import io.aitta.storage.rocksdb.ReplicaStore.Estimate;
import io.grpc.Status.Code;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class RangeTest {
    private static final WriteReply DONE = new WriteReply.Done(
            Outcome.newBuilder()
                    .setDeleteRange(DeleteRangeOutcome.newBuilder().setVersion(4))
                    .build()
                    .toByteArray(),
            11);
    private static final WriteReply NO_QUORUM = new Rejection(ErrorReason.NO_QUORUM, "only a minority");

    private final OpenServer open = new OpenServer();
    private final KvGrpc.KvBlockingStub kv = KvGrpc.newBlockingStub(open.channel);

    @BeforeEach
    void respondDone() {
        open.partitions.onWrite = (partition, operation) -> CompletableFuture.completedFuture(DONE);
    }

    @AfterEach
    void close() throws Exception {
        open.close();
    }

    @Test
    void aRemovalGoesToEveryPartitionWithTheSameStamp() {
        var response = kv.deleteRange(removal("a/")
                .setHeader(RequestHeader.newBuilder()
                        .setSession(Session.newBuilder()
                                .setClientId(ByteString.copyFrom(new byte[16]))
                                .setSequence(9)))
                .build());
        var all = IntStream.range(0, 16).boxed().toList();
        assertThat(open.partitions.writes)
                .extracting(write -> write.partition().partition())
                .containsExactlyInAnyOrderElementsOf(all);
        assertThat(open.partitions.writes).allSatisfy(write -> {
            assertThat(write.operation().getDeleteRange().getFrom().toStringUtf8())
                    .isEqualTo("a/");
            assertThat(write.operation().getDeleteRange().getTo().toStringUtf8())
                    .isEqualTo("a0");
            assertThat(write.operation().getSession().getSequence()).isEqualTo(9);
            assertThat(write.operation().getSession().getItem()).isZero();
        });
        assertThat(response.getHeader().getPositionsList())
                .extracting(Position::getPartition)
                .containsExactlyElementsOf(all);
        assertThat(response.getHeader().getPositions(3).getIndex()).isEqualTo(11);
    }

    @Test
    void aFlushRemovesEverything() {
        kv.flush(FlushRequest.newBuilder().setTable("default").build());
        assertThat(open.partitions.writes)
                .hasSize(16)
                .allSatisfy(
                        write -> assertThat(write.operation().getDeleteRange().getSerializedSize())
                                .isZero());
    }

    @Test
    void aPrefixThatContainsAHashTagConcernsOnePartition() {
        kv.deleteRange(removal("{42}:").build());
        assertThat(open.partitions.writes).hasSize(1);
    }

    @Test
    void aRemovalNeedsARange() {
        rejected(() -> kv.deleteRange(
                        DeleteRangeRequest.newBuilder().setTable("default").build()))
                .with(Code.INVALID_ARGUMENT, "BAD_RANGE")
                .blaming("range")
                .saying("use Flush");
        rejected(() -> kv.flush(FlushRequest.newBuilder().setTable("_meta").build()))
                .with(Code.FAILED_PRECONDITION, "TABLE_PROTECTED");
        assertThat(open.partitions.writes).isEmpty();
    }

    @Test
    void aRemovalThatAllPartitionsRejectIsReportedAsNotApplied() {
        open.partitions.onWrite = (partition, operation) -> CompletableFuture.completedFuture(NO_QUORUM);
        rejected(() -> kv.deleteRange(removal("a").build()))
                .with(Code.UNAVAILABLE, "NO_QUORUM")
                .toBeRetried()
                .saying("partition 0 of table 'default'");
    }

    @Test
    void aRemovalThatOnlySomePartitionsRejectHasAnUnknownOutcome() {
        open.partitions.onWrite = (partition, operation) ->
                CompletableFuture.completedFuture(partition.partition() == 5 ? NO_QUORUM : DONE);
        rejected(() -> kv.deleteRange(removal("a").build()))
                .with(Code.UNKNOWN, "OUTCOME_UNKNOWN")
                .saying("NO_QUORUM in partition 5", "15 of 16 partitions are done", "send the same request again");
    }

    @Test
    void anUnknownOutcomeInOnePartitionMakesTheWholeOutcomeUnknown() {
        open.partitions.onWrite = (partition, operation) -> CompletableFuture.completedFuture(
                partition.partition() == 7 ? new WriteReply.Unknown("node n2 was lost") : NO_QUORUM);
        rejected(() -> kv.flush(FlushRequest.newBuilder().setTable("default").build()))
                .with(Code.UNKNOWN, "OUTCOME_UNKNOWN")
                .saying("partition 7", "node n2 was lost");
    }

    @Test
    void aReusedSessionIsReportedAsAnErrorThatNeedsANewSession() {
        open.partitions.onWrite = (partition, operation) -> CompletableFuture.completedFuture(
                switch (partition.partition()) {
                    case 2 -> new WriteReply.Unknown("node n2 was lost");
                    case 5 -> rejectedWhenApplied(ErrorReason.SESSION_REUSED);
                    default -> DONE;
                });
        rejected(() -> kv.flush(FlushRequest.newBuilder().setTable("default").build()))
                .with(Code.UNKNOWN, "OUTCOME_UNKNOWN")
                .saying(
                        "SESSION_REUSED in partition 5",
                        "14 of 16 partitions are done",
                        "send the request with an unused sequence");
        open.partitions.onWrite = (partition, operation) -> CompletableFuture.completedFuture(
                partition.partition() == 5 ? rejectedWhenApplied(ErrorReason.SESSION_EXPIRED) : DONE);
        rejected(() -> kv.deleteRange(removal("a").build()))
                .with(Code.UNKNOWN, "OUTCOME_UNKNOWN")
                .saying("SESSION_EXPIRED in partition 5", "in a new session");
        open.partitions.onWrite = (partition, operation) ->
                CompletableFuture.completedFuture(rejectedWhenApplied(ErrorReason.SESSION_REUSED));
        rejected(() -> kv.deleteRange(removal("a").build())).with(Code.FAILED_PRECONDITION, "SESSION_REUSED");
    }

    @Test
    void aPartialRemovalWithARequestIdAsksForARetryOnlyIfThatCanRemoveTheRest() {
        var request = removal("a")
                .setHeader(RequestHeader.newBuilder().setRequestId("r1"))
                .build();
        open.partitions.onWrite = (partition, operation) ->
                CompletableFuture.completedFuture(partition.partition() == 5 ? NO_QUORUM : DONE);
        rejected(() -> kv.deleteRange(request)).with(Code.UNAVAILABLE, "OUTCOME_UNKNOWN");
        open.partitions.onWrite = (partition, operation) -> CompletableFuture.completedFuture(
                partition.partition() == 5 ? rejectedWhenApplied(ErrorReason.REQUEST_ID_REUSED) : DONE);
        var rejection = rejected(() -> kv.deleteRange(request)).with(Code.UNKNOWN, "OUTCOME_UNKNOWN");
        assertThat(OpenServer.detail(rejection.failure(), ErrorInfo.class).getMetadataMap())
                .containsEntry("rejected_with", "REQUEST_ID_REUSED");
    }

    /** Clients begin their next session then. */
    @Test
    void aSessionThatExpiredInOnePartitionIsReportedWithTheEarliestValidStart() {
        open.partitions.onWrite = (partition, operation) -> CompletableFuture.completedFuture(
                partition.partition() == 5 ? rejectedWhenApplied(ErrorReason.SESSION_EXPIRED) : DONE);
        var rejection = rejected(() -> kv.deleteRange(removal("a").build())).with(Code.UNKNOWN, "OUTCOME_UNKNOWN");
        assertThat(OpenServer.detail(rejection.failure(), ErrorInfo.class).getMetadataMap())
                .containsEntry("sessions_from_millis", "77");
    }

    private static WriteReply rejectedWhenApplied(ErrorReason reason) {
        return new WriteReply.Done(
                Outcome.newBuilder()
                        .setRejected(RejectedOutcome.newBuilder()
                                .setReason(reason)
                                .setMessage("no")
                                .setSessionsFromMillis(reason == ErrorReason.SESSION_EXPIRED ? 77 : 0))
                        .build()
                        .toByteArray(),
                11);
    }

    @Test
    void countsAreSummedOverPartitions() {
        for (int i = 0; i < 50; i++) {
            open.partitions.scans.put((i < 20 ? "a" : "b") + i, "v");
        }
        var all = kv.count(CountRequest.newBuilder().setTable("default").build());
        assertThat(all.getKeys()).isEqualTo(50);
        assertThat(all.getBytes()).isEqualTo(500);
        assertThat(all.getExact()).isTrue();
        assertThat(all.getHeader().getPositionsCount()).isEqualTo(16);
        var part = CountRequest.newBuilder()
                .setTable("default")
                .setRange(KeyRange.newBuilder().setPrefix(ByteString.copyFromUtf8("a")))
                .build();
        assertThat(kv.count(part).getKeys()).isEqualTo(20);
        open.partitions.scans.onCount = partition ->
                partition.partition() == 3 ? new CountReply.Counted(new Estimate(5, 5, 0, 0, false), 1) : null;
        assertThat(kv.count(part).getExact()).isFalse();
    }

    @Test
    void aCountNeedsAllPartitions() {
        open.partitions.scans.onCount = partition ->
                partition.partition() == 3 ? new Rejection(ErrorReason.NO_QUORUM, "only a minority") : null;
        rejected(() -> kv.count(CountRequest.newBuilder().setTable("default").build()))
                .with(Code.UNAVAILABLE, "NO_QUORUM");
    }

    private static DeleteRangeRequest.Builder removal(String prefix) {
        return DeleteRangeRequest.newBuilder()
                .setTable("default")
                .setRange(KeyRange.newBuilder().setPrefix(ByteString.copyFromUtf8(prefix)));
    }
}
