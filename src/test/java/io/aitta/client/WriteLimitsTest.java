package io.aitta.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;

import com.google.protobuf.ByteString;
import io.aitta.api.OpenServer;
import io.aitta.client.AittaException.Rejected;
import io.aitta.common.PartitionId;
import io.aitta.kv.Operations;
import io.aitta.kv.SessionTable;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.platform.config.GrpcSettings;
import io.aitta.platform.config.LimitSettings;
import io.aitta.platform.security.AuditLog;
import io.aitta.platform.security.Grant;
import io.aitta.platform.security.PortSecurity;
import io.aitta.platform.security.Quotas;
import io.aitta.platform.security.TokenAuthorizer;
import io.aitta.platform.security.TokenFile;
import io.aitta.platform.security.Tokens;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.RequestHeader;
import io.aitta.proto.v1.Session;
import io.aitta.proto.v1.SetRequest;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** The real client, gRPC server, Evaluator and SessionTable, with the limits of reference.conf and one partition. */
@Timeout(90)
@Tag("slow")
class WriteLimitsTest {
    private static final GrpcSettings GRPC =
            new GrpcSettings(0, 4096, Duration.ofSeconds(5), Duration.ofSeconds(60), Duration.ofMinutes(2), 9 << 20);
    private static final PartitionId PARTITION = new PartitionId("default", 1, 0);

    private static final WriteReply OVERLOADED = new Rejection(ErrorReason.OVERLOADED, "full");

    /** Three times the outcomes that a partition keeps for one session. */
    private static final int BURST = 3 * 4_096;

    private OpenServer open;
    private AittaClient client;

    private static LimitSettings limits(int pipelineStreams) {
        return new LimitSettings(1024, 512 << 10, 10_000, 8 << 20, 4096, 64 << 20, 16_384, pipelineStreams, 1024);
    }

    private AittaClient.Builder serve(int pipelineStreams, PortSecurity protection) {
        open = new OpenServer(GRPC, limits(pipelineStreams), protection);
        return AittaClient.builder().endpoints(open.standForAllNodes());
    }

    private AittaTable table(boolean pipelining) {
        client = serve(16_384, PortSecurity.NONE).pipelining(pipelining).build();
        var table = client.table("default").withDeadline(Duration.ofSeconds(60));
        table.get("warm").await();
        return table;
    }

    @AfterEach
    void close() throws Exception {
        client.close();
        open.close();
    }

    @Test
    void fastWritesAreStoredAfterADayWithoutWrites() {
        var fast = table(true).withAcknowledgement(Acknowledgement.FAST);
        fast.set("before", "1").await();
        assertThat(fast.get("before").await()).isPresent();
        open.partitions.aheadMillis = SessionTable.MAX_UNUSED_MILLIS;
        assertStoresWhatItAcknowledges(fast);
    }

    @Test
    void fastWritesAreStoredAfterManyShortClientsHaveComeAndGone() {
        var fast = table(true).withAcknowledgement(Acknowledgement.FAST);
        fast.set("before", "1").await();
        otherClientsWrite(System.currentTimeMillis());
        assertStoresWhatItAcknowledges(fast);
    }

    private static void assertStoresWhatItAcknowledges(AittaTable fast) {
        int stored = 0;
        for (int i = 0; i < 100; i++) {
            fast.set("after" + i, "1").await();
            stored += fast.get("after" + i).await().isPresent() ? 1 : 0;
        }
        assertThat(stored).as("stored of 100 acknowledged writes").isEqualTo(100);
    }

    @ParameterizedTest
    @EnumSource(Acknowledgement.class)
    void aBurstOfWritesToAHealthyPartitionIsDone(Acknowledgement acknowledgement) {
        var table = table(true).withAcknowledgement(acknowledgement);
        var submitted = new CompletableFuture<Void>();
        // The first write completes after the loop below: the caller is faster than the node.
        open.partitions.onWrite = (partition, operation) -> {
            submitted.join();
            return null;
        };
        var writes = new ArrayList<AittaFuture<IncrementResult>>();
        for (int i = 0; i < BURST; i++) {
            writes.add(table.increment("n", 1));
        }
        submitted.complete(null);
        var failures = new TreeMap<String, Integer>();
        for (var write : writes) {
            if (catchThrowable(write::await) instanceof AittaException failed) {
                failures.merge(failed.getClass().getSimpleName() + " " + failed.reason(), 1, Integer::sum);
            }
        }
        assertThat(failures).isEmpty();
        assertThat(table.get("n").await().orElseThrow().utf8()).isEqualTo("" + BURST);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aRequestThatIsTooLargeIsRejected(boolean pipelining) {
        var table = table(pipelining).withDeadline(AittaClient.DEFAULT_DEADLINE);
        assertThat(catchThrowable(() -> table.set("big", new byte[10 << 20]).await()))
                .isInstanceOf(Rejected.class);
    }

    @Test
    void aRequestThatIsTooLargeDoesNotHarmOthers() {
        var table = table(true);
        var arrived = new CompletableFuture<Void>();
        open.partitions.onWrite = (partition, operation) -> arrived.complete(null) ? new CompletableFuture<>() : null;
        var neverResponded = table.increment("n", 1);
        arrived.join();
        var big = table.set("big", new byte[10 << 20]);
        // This write would not be sent again after an unknown outcome.
        var after = table.withAcknowledgement(Acknowledgement.FAST).increment("n", 1);
        assertThat(catchThrowable(big::await)).isInstanceOf(Rejected.class);
        neverResponded.await();
        after.await();
        assertThat(table.get("n").await().orElseThrow().utf8()).isEqualTo("2");
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aWriteWithAnUnknownTokenIsRejected(boolean pipelining, @TempDir Path dir) throws Exception {
        var access = new TokenAuthorizer(TokenFile.read(Files.write(
                dir.resolve("tokens"), List.of(TokenFile.line("ops", Tokens.create(), Grant.parse("admin"))))));
        client = serve(16_384, new PortSecurity(access, new AuditLog(), Optional.empty(), Quotas.none()))
                .token(Tokens.create())
                .pipelining(pipelining)
                .build();
        assertThat(catchThrowable(() -> client.table("default").set("a", "1").await()))
                .isInstanceOf(Rejected.class);
    }

    @Test
    void aNodeWithoutCapacityForASessionReportsOverload() {
        client = serve(0, PortSecurity.NONE).retriesPerSecond(1).build();
        var failure = AittaException.of(
                catchThrowable(() -> client.table("default").set("a", "1").await()));
        assertThat(open.partitions.writes).isEmpty();
        assertThat(failure.reason()).as(failure.toString()).isEqualTo(ErrorReason.OVERLOADED);
    }

    @Test
    void theLaterEntryOfAKeyWinsEvenIfTheEarlierEntryMetAFullQueue() {
        var table = table(true);
        var first = new AtomicBoolean(true);
        open.partitions.onWrite = (partition, operation) ->
                first.getAndSet(false) ? CompletableFuture.<WriteReply>completedFuture(OVERLOADED) : null;
        var outcomes = table.multiSet(List.of(Map.entry(utf8("k"), utf8("old")), Map.entry(utf8("k"), utf8("new"))))
                .await();
        assertThat(outcomes).allMatch(WriteOutcome.Written.class::isInstance);
        assertThat(table.get("k").await().orElseThrow().utf8()).isEqualTo("new");
    }

    @Test
    void onlyTheRejectedEntriesOfManyFastWritesAreRetried() {
        var fast = table(true).withAcknowledgement(Acknowledgement.FAST);
        var firstResponses = new ConcurrentHashMap<>(
                Map.<String, WriteReply>of("rejected", OVERLOADED, "unknown", new WriteReply.Unknown("lost")));
        open.partitions.onWrite = (partition, operation) -> Optional.ofNullable(
                        firstResponses.remove(operation.getSet().getKey().toStringUtf8()))
                .map(CompletableFuture::completedFuture)
                .orElse(null);
        var outcomes = fast.multiSet(Stream.of("written", "rejected", "unknown")
                        .map(key -> Map.entry(utf8(key), utf8("v")))
                        .toList())
                .await();
        assertThat(outcomes.subList(0, 2)).allMatch(WriteOutcome.Written.class::isInstance);
        assertThat(((WriteOutcome.Failed) outcomes.get(2)).error()).isInstanceOf(AittaException.OutcomeUnknown.class);
        assertThat(open.partitions.writes)
                .extracting(write -> write.operation().getSet().getKey().toStringUtf8())
                .containsExactly("written", "rejected", "unknown", "rejected");
    }

    @Test
    void aFastFlushIsSentAgainAfterAnUnknownOutcome() {
        var fast = table(true).withAcknowledgement(Acknowledgement.FAST);
        var first = new AtomicBoolean(true);
        open.partitions.onWrite = (partition, operation) ->
                first.getAndSet(false) ? CompletableFuture.completedFuture(new WriteReply.Unknown("lost")) : null;
        fast.flush().await();
        assertThat(open.partitions.writes)
                .hasSize(2)
                .allMatch(write -> write.operation().hasSession());
    }

    @Test
    void aLaterWriteOfAKeyDoesNotOvertakeALargeOne() {
        var table = table(true);
        String large = "x".repeat(500_000);
        var first = table.multiSet(Map.of("k", "old", "a", large, "b", large, "c", large));
        table.set("k", "new").await();
        first.await();
        assertThat(table.get("k").await().orElseThrow().utf8()).isEqualTo("new");
    }

    /** Clients in other languages may send both. */
    @Test
    void aFastWriteWithAForgottenSessionIsRejected() {
        table(true);
        otherClientsWrite(System.currentTimeMillis());
        var header = RequestHeader.newBuilder()
                .setAcknowledgement(io.aitta.proto.v1.Acknowledgement.ACKNOWLEDGEMENT_FAST)
                .setSession(Session.newBuilder()
                        .setClientId(ByteString.copyFrom(new byte[16]))
                        .setSequence(1));
        var set = SetRequest.newBuilder().setHeader(header).setTable("default").setKey(utf8("k"));
        assertThat(catchThrowable(() -> KvGrpc.newBlockingStub(open.channel).set(set.build())))
                .hasMessageContaining("the session may have been forgotten");
    }

    @Test
    void manyWritesGetANewSessionThatIsLateEnough() {
        var table = table(true);
        // The other sessions were started by a node whose clock is 50 s ahead, which is allowed.
        otherClientsWrite(System.currentTimeMillis() + 50_000);
        var outcomes = table.multiSet(Map.of("a", "1")).await();
        table.set("b", "1").await();
        assertThat(outcomes).allMatch(WriteOutcome.Written.class::isInstance);
    }

    @Test
    void sessionsStartByTheClustersClockRegardlessOfTheClientsClock() {
        var table = table(true);
        open.partitions.aheadMillis = -Duration.ofMinutes(5).toMillis();
        long before = open.partitions.nowMillis();
        assertThat(table.increment("n", 1).await().value()).isEqualTo(1);
        assertThat(open.partitions.writes)
                .extracting(write -> write.operation().getSession().getStartedMillis())
                .allSatisfy(started -> assertThat(started).isBetween(before, open.partitions.nowMillis()));

        // The session is now an hour ahead of the cluster, and later a day behind.
        open.partitions.aheadMillis -= Duration.ofHours(1).toMillis();
        assertThat(table.increment("n", 1).await().value()).isEqualTo(2);
        open.partitions.aheadMillis = 2 * SessionTable.MAX_UNUSED_MILLIS;
        assertThat(table.increment("n", 1).await().value()).isEqualTo(3);
    }

    /** More clients than a partition remembers write once each, as runs of the command line do. */
    private void otherClientsWrite(long startedMillis) {
        open.partitions.aheadMillis += 1;
        for (int i = 0; i < 1025; i++) {
            var stamp = SessionStamp.newBuilder()
                    .setClientId(utf8("other" + i))
                    .setSequence(1)
                    .setAcknowledgedBelow(1)
                    .setStartedMillis(startedMillis)
                    .build();
            open.partitions
                    .write(
                            PARTITION,
                            Operations.set(utf8("x"), utf8("1"), stamp),
                            io.aitta.partition.replica.requests.Acknowledgement.QUORUM,
                            0)
                    .toCompletableFuture()
                    .join();
        }
    }

    private static ByteString utf8(String text) {
        return ByteString.copyFromUtf8(text);
    }
}
