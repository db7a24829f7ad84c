package io.aitta.partition.routing;

import static io.aitta.partition.replica.FakePlacements.PARTITION;
import static io.aitta.partition.replica.FakeStore.key;
import static io.aitta.partition.replica.Statuses.N1;
import static io.aitta.partition.replica.Statuses.N2;
import static io.aitta.partition.replica.Statuses.N3;
import static org.assertj.core.api.Assertions.assertThat;

import com.typesafe.config.ConfigFactory;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.round.Round;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.Selection;
import io.aitta.partition.replica.FakePlacements;
import io.aitta.partition.replica.FakeReplicas;
import io.aitta.partition.replica.FakeStore;
import io.aitta.partition.replica.LocalReplica;
import io.aitta.partition.replica.LocalReplicas;
import io.aitta.partition.replica.NodeResources;
import io.aitta.partition.replica.Replica;
import io.aitta.partition.replica.Statuses;
import io.aitta.partition.replica.reads.SnapshotId;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.GetReply;
import io.aitta.partition.replica.requests.Query;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.Response;
import io.aitta.partition.replica.requests.ScanQuery;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WritePolicy;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.platform.health.ClusterHealth.NodeState;
import io.aitta.platform.health.FakeHealth;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.proto.record.v1.RejectionCause;
import io.aitta.proto.v1.ErrorReason;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.actor.testkit.typed.javadsl.TestProbe;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** The router of n1, which asks replicas on n1, n2 and n3. */
class PartitionRouterTest {
    private static final ActorTestKit KIT = ActorTestKit.create(ConfigFactory.parseResources("application.conf")
            .withOnlyPath(Replica.DISPATCHER)
            .withFallback(ConfigFactory.defaultReference()));
    private static final Duration LONG = Duration.ofSeconds(30);

    private final NodeResources resources = FakeReplicas.node();
    private final LocalReplicas replicas = resources.replicas();
    private final FakeHealth health = new FakeHealth();

    private final FakePlacements placements = new FakePlacements();
    private final Map<NodeId, TestProbe<Replica.Command>> remote =
            Map.of(N1, KIT.createTestProbe(), N2, KIT.createTestProbe(), N3, KIT.createTestProbe());
    private final PartitionRouter router = FakeReplicas.router(
            N1,
            resources,
            placements,
            (partition, node) -> remote.get(node).getRef()::tell,
            null,
            health,
            KIT.system());
    private final Responses responses = new Responses();

    /** Collects the responses to each position of a call, so that duplicates are found. */
    private static final class Responses implements Consumer<Response> {
        private final Map<Integer, List<WriteReply>> byPosition = new ConcurrentHashMap<>();

        @Override
        public void accept(Response response) {
            byPosition.merge(response.position(), List.of(response.reply()), (old, more) -> {
                var both = new ArrayList<>(old);
                both.addAll(more);
                return both;
            });
        }

        /**
         * Waits until {@code count} positions have a response. Returns the first response to each, ordered by position.
         */
        List<WriteReply> await(int count) {
            KIT.createTestProbe().awaitAssert(LONG, Duration.ofMillis(5), () -> {
                assertThat(byPosition).hasSize(count);
                return null;
            });
            return new TreeMap<>(byPosition)
                    .values().stream().map(list -> list.get(0)).toList();
        }

        void assertNothingToldTwice() {
            assertThat(byPosition.values()).allSatisfy(told -> assertThat(told).hasSize(1));
        }
    }

    @AfterAll
    static void stop() {
        KIT.shutdownTestKit();
    }

    @BeforeEach
    void start() {

        reachable(N2, true);
        reachable(N3, true);
    }

    // ---- writes -------------------------------------------------------------------------------------------------

    @Test
    void theUnprocessedRestOfABatchIsSentBeforeLaterWrites() {
        var write = written(Acknowledgement.QUORUM, LONG, key("a"), key("b"), key("c"));
        assertThat(write.operations()).containsExactly(key("a"), key("b"), key("c"));
        router.write(PARTITION, key("d"), Acknowledgement.QUORUM, deadline(LONG));
        remote.get(N2).expectNoMessage(Duration.ZERO);

        respond(write, 7, "A");
        var next = remote.get(N2).expectMessageClass(Replica.Write.class);
        assertThat(next.operations()).containsExactly(key("b"), key("c"), key("d"));
        assertThat(next.stamp().getSequence()).isEqualTo(write.stamp().getSequence() + 1);
        respond(next, 8, "B", "C", "D");

        var told = responses.await(3);
        assertThat(told.get(0)).isEqualTo(done(told.get(0), "A", 7));
        assertThat(told.get(1)).isEqualTo(done(told.get(1), "B", 8));
        assertThat(told.get(2)).isEqualTo(done(told.get(2), "C", 8));
        responses.assertNothingToldTwice();
    }

    @Test
    void theCallsOfOneRoundShareAMessageAndKeepTheirOwnPositions() {
        placements.primary = Optional.of(N2);
        var second = new Responses();
        long deadline = deadline(LONG);
        Round.run(() -> {
            writeAll(PARTITION, List.of(key("a")), Acknowledgement.QUORUM, deadline, responses);
            writeAll(PARTITION, List.of(key("b"), key("c")), Acknowledgement.QUORUM, deadline, second);
            router.write(PARTITION, key("d"), Acknowledgement.FAST, deadline);
        });
        var write = remote.get(N2).expectMessageClass(Replica.Write.class);
        assertThat(write.operations()).containsExactly(key("a"), key("b"), key("c"));

        respond(write, 7, "A", "B", "C");
        assertThat(remote.get(N2).expectMessageClass(Replica.Write.class).fast())
                .isTrue();
        assertThat(responses.await(1))
                .map(reply -> ((WriteReply.Done) reply).outcome())
                .containsExactly(key("A"));
        assertThat(second.await(2))
                .map(reply -> ((WriteReply.Done) reply).outcome())
                .containsExactly(key("B"), key("C"));
        assertThat(second.byPosition).containsOnlyKeys(0, 1);
    }

    @Test
    void aDuplicateResponseIsDeliveredOnce() {
        var write = written(Acknowledgement.QUORUM, LONG, key("a"), key("b"));
        respond(write, 1, "A");
        respond(write, 1, "A");
        respond(remote.get(N2).expectMessageClass(Replica.Write.class), 2, "B");

        var told = responses.await(2);
        assertThat(told.get(1)).isEqualTo(done(told.get(1), "B", 2));
        responses.assertNothingToldTwice();
    }

    @Test
    void theBatchOfALostNodeIsResentUnchangedToTheNewPrimary() {
        var write = written(Acknowledgement.QUORUM, LONG, key("a"));
        placements.primary = Optional.of(N3);
        router.write(PARTITION, key("b"), Acknowledgement.QUORUM, deadline(LONG));
        remote.get(N3).expectNoMessage(Duration.ZERO);

        reachable(N2, false);

        var again = remote.get(N3).expectMessageClass(Replica.Write.class);
        assertThat(again.stamp()).isEqualTo(write.stamp());
        assertThat(again.operations()).containsExactly(key("a"));
        respond(again, 1, "A");
        assertThat(responses.await(1)).allMatch(WriteReply.Done.class::isInstance);
        assertThat(remote.get(N3).expectMessageClass(Replica.Write.class).operations())
                .containsExactly(key("b"));
    }

    @Test
    void aFastWriteIsNeverSentAgain() {
        written(Acknowledgement.FAST, LONG, key("a"));
        router.connectionLost(N2);
        assertThat(responses.await(1)).allMatch(WriteReply.Unknown.class::isInstance);
        remote.get(N2).expectNoMessage();
    }

    @Test
    void aBatchThatMayHaveBeenForwardedToALostPrimaryIsSentAgainSoon() {
        placements.primary = Optional.of(N2);
        reachable(N2, false);
        router.write(PARTITION, key("a"), Acknowledgement.QUORUM, deadline(Duration.ofHours(1)));
        var first = remote.get(N3).expectMessageClass(Replica.Write.class);

        assertThat(remote.get(N3).expectMessageClass(Replica.Write.class, LONG).stamp())
                .isEqualTo(first.stamp());
    }

    @Test
    void aBatchIsSentAgainWhenTheNodeToWhichItWasForwardedIsLost() {
        var write = written(Acknowledgement.QUORUM, Duration.ofHours(1), key("a"));
        reachable(N3, false);
        assertThat(remote.get(N2).expectMessageClass(Replica.Write.class, LONG).stamp())
                .isEqualTo(write.stamp());
    }

    @Test
    void aReadThatMayHaveBeenForwardedToALostPrimaryIsSentAgainOnce() {
        placements.primary = Optional.of(N2);
        reachable(N2, false);
        var asked = router.read(PARTITION, List.of(key("k")), ReadLevel.STRONG, deadline(Duration.ofHours(1)));
        remote.get(N3).expectMessageClass(Replica.Read.class);

        var again = remote.get(N3).expectMessageClass(Replica.Read.class, LONG);
        // Otherwise a slow read would never complete.
        remote.get(N3).expectNoMessage(Duration.ofMillis(1_200));
        again.replyTo().tell(valuesOf(again, 12, true));
        assertThat(values(asked).index()).isEqualTo(12);
    }

    @Test
    void aReadOfKeysIsSentAgainWhenTheNodeToWhichItWasForwardedIsLost() {
        placements.primary = Optional.of(N2);
        read(ReadLevel.STRONG);
        remote.get(N2).expectMessageClass(Replica.Read.class);
        reachable(N3, false);
        remote.get(N2).expectMessageClass(Replica.Read.class, LONG);
    }

    @Test
    void writesWithoutAResponseByTheDeadlineHaveAnUnknownOutcome() {
        written(Acknowledgement.QUORUM, Duration.ofMillis(50), key("a"), key("b"));
        assertThat(responses.await(2)).allMatch(WriteReply.Unknown.class::isInstance);
    }

    /** A gRPC client has given up at its deadline, so a later attempt must not begin its write. */
    @Test
    void aScriptIsResentAfterItsDeadlineWithoutTheTimedOutWritesOfOtherCallers() {
        placements.primary = Optional.of(N2);
        var script = new Write(PARTITION, null, false, key("script"), 0, 1);
        var other = Write.toPartition(PARTITION, key("other"));
        var ofOther = new Responses();
        long deadline = deadline(Duration.ofSeconds(1));
        Round.run(() -> {
            router.write(List.of(script), Acknowledgement.QUORUM, deadline, WritePolicy.KEEP_TRYING, responses);
            router.write(List.of(other), Acknowledgement.QUORUM, deadline, WritePolicy.FAIL_FAST, ofOther);
        });
        var first = remote.get(N2).expectMessageClass(Replica.Write.class);

        var again = remote.get(N2).expectMessageClass(Replica.Write.class, LONG);
        assertThat(again.stamp()).isEqualTo(first.stamp());
        assertThat(again.operations()).containsExactly(key("script"), new byte[0]);
        assertThat(ofOther.await(1)).allMatch(WriteReply.Unknown.class::isInstance);
        respond(again, 1, "A", "B");
        assertThat(responses.await(1)).allMatch(WriteReply.Done.class::isInstance);
    }

    @Test
    void aPassedDeadlineRejectsAllRequestsAtOnce() {
        placements.primary = Optional.of(N2);
        writeAll(PARTITION, List.of(key("a"), key("b")), Acknowledgement.QUORUM, System.nanoTime() - 1, responses);
        assertThat(responses.await(2))
                .allSatisfy(response ->
                        assertThat(((Rejection) response).reason()).isEqualTo(ErrorReason.DEADLINE_EXCEEDED));
        remote.get(N2).expectNoMessage();
    }

    @Test
    void anUnknownPartitionRejectsAllRequestsAtOnce() {
        var gone = new PartitionId("gone", 1, 0);
        writeAll(gone, List.of(key("a")), Acknowledgement.QUORUM, deadline(LONG), responses);
        assertThat(((Rejection) responses.await(1).get(0)).reason()).isEqualTo(ErrorReason.PARTITION_NOT_FOUND);
    }

    @Test
    void aFastWriteGetsItsLogIndexAndNoFurtherResponse() {
        var write = written(Acknowledgement.FAST, LONG, key("a"), key("b"));
        assertThat(write.fast()).isTrue();
        respond(write, 5, "A", "B");
        write.replyTo().tell(new Replica.Settled(write.correlation(), new WriteReply.Unknown("lost")));

        assertThat(responses.await(2)).containsOnly(new WriteReply.Ordered(5));
        responses.assertNothingToldTwice();
    }

    @Test
    void aFailingObserverDoesNotBlockOtherResponses() {
        placements.primary = Optional.of(N2);
        Consumer<Response> failing = response -> {
            responses.accept(response);
            throw new IllegalStateException("on purpose");
        };
        writeAll(PARTITION, List.of(key("a"), key("b")), Acknowledgement.QUORUM, deadline(LONG), failing);
        var write = remote.get(N2).expectMessageClass(Replica.Write.class);
        respond(write, 1, "A", "B");
        assertThat(responses.await(2)).allMatch(WriteReply.Done.class::isInstance);
    }

    @Test
    void aBlockedCompletionDoesNotDelayTheWritesToAnotherPartitionOfTheTable() {
        placements.primary = Optional.of(N2);
        var blocked = new CompletableFuture<Void>();
        var released = new CompletableFuture<Void>();
        writeAll(PARTITION, List.of(key("a")), Acknowledgement.QUORUM, deadline(LONG), response -> {
            blocked.complete(null);
            released.orTimeout(2 * LONG.toSeconds(), TimeUnit.SECONDS).join();
        });
        try {
            respond(remote.get(N2).expectMessageClass(Replica.Write.class), 1, "A");
            assertThat(blocked).succeedsWithin(LONG);

            writeAll(PARTITION.sibling(1), List.of(key("b")), Acknowledgement.QUORUM, deadline(LONG), responses);
            respond(remote.get(N2).expectMessageClass(Replica.Write.class), 1, "B");

            assertThat(responses.await(1)).allMatch(WriteReply.Done.class::isInstance);
            assertThat(released).isNotDone();
        } finally {
            released.complete(null);
        }
    }

    // ---- reads --------------------------------------------------------------------------------------------------

    @Test
    void thePrimaryUnderItsLeaseServesEveryLevelAtOnce() {
        var local = local(Statuses.primary(N1, 9), 9);
        assertThat(local.actor()).isNotNull();
        for (var level :
                List.of(ReadLevel.STRONG, ReadLevel.EVENTUAL, new ReadLevel.Session(99), new ReadLevel.Eventual(1))) {
            assertThat(values(read(level)).index()).isEqualTo(9);
        }
    }

    @Test
    void aSessionWithAFastWriteWaitsUntilThePrimaryHasAppliedIt() {
        var front = KIT.<Replica.Command>createTestProbe();
        local(front, Statuses.primary(N1, 10), 9);
        read(new ReadLevel.Session(10));
        front.expectMessageClass(Replica.Read.class);
    }

    @Test
    void theReadsOfOneRoundShareAMessageIfTheirLevelIsTheSame() {
        var reads = readInOneRound(ReadLevel.STRONG, ReadLevel.STRONG, new ReadLevel.Session(3));
        var merged = remote.get(N2).expectMessageClass(Replica.Read.class);
        assertThat(remote.get(N2).expectMessageClass(Replica.Read.class).level())
                .isEqualTo(new ReadLevel.Session(3));

        var found = List.of(FakeStore.got("a", 1), FakeStore.got("b", 2));
        merged.replyTo().tell(new Replica.ReadValues(merged.correlation(), 5, true, found));
        assertThat(values(reads.get(0))).isEqualTo(new GetReply.Found(found.subList(0, 1), 5));
        assertThat(values(reads.get(1))).isEqualTo(new GetReply.Found(found.subList(1, 2), 5));
    }

    @Test
    void anUnreadableValueDoesNotFailTheReadsThatItWasMergedWith() {
        var corrupt = new Rejection(RejectionCause.STORE_UNREADABLE, "corrupt block");
        var reads = readInOneRound(ReadLevel.STRONG, ReadLevel.STRONG);
        remote.get(N2).expectMessageClass(Replica.Read.class).reject(corrupt);

        remote.get(N2).expectMessageClass(Replica.Read.class).reject(corrupt);
        var intact = remote.get(N2).expectMessageClass(Replica.Read.class);
        intact.replyTo().tell(valuesOf(intact, 5, true));
        assertThat(values(reads.get(1)).index()).isEqualTo(5);
        assertThat(reads.get(0)).isCompletedWithValue(corrupt);
    }

    @Test
    void aReadOfSeveralKeysIsSentAgainOnlyIfItHasWaitedForALock() {
        placements.primary = Optional.of(N2);
        var response = router.get(PARTITION, FakeStore.gets("a", "b"), ReadLevel.STRONG, deadline(LONG));
        var locked = new Rejection(RejectionCause.LOCK_WAIT_ENDED, "locked");
        var late = new Rejection(ErrorReason.DEADLINE_EXCEEDED, "late");

        for (var rejection : List.of(locked, late)) {
            remote.get(N2).expectMessageClass(Replica.Read.class, LONG).reject(rejection);
        }

        assertThat(join(response)).isEqualTo(late);
    }

    @Test
    void theTransportsThreadCompletesOnlyReadsWhoseCallersWillNotReadAgain() {
        placements.primary = Optional.of(N2);
        var one = FakeStore.gets("a");
        var two = FakeStore.gets("a", "b");

        assertThat(threadThatCompletes(router.getFirst(PARTITION, one, ReadLevel.STRONG, deadline(LONG))))
                .isEqualTo(Thread.currentThread().getName());
        assertThat(threadThatCompletes(router.getFirst(PARTITION, two, ReadLevel.STRONG, deadline(LONG))))
                .contains(Replica.DISPATCHER);
        assertThat(threadThatCompletes(router.get(PARTITION, one, ReadLevel.STRONG, deadline(LONG))))
                .contains(Replica.DISPATCHER);
    }

    /** Responds with one value, as if this thread were the transport's. */
    private String threadThatCompletes(CompletionStage<GetReply> response) {
        var thread = response.thenApply(reply -> Thread.currentThread().getName());
        var read = remote.get(N2).expectMessageClass(Replica.Read.class);
        router.responses().tell(valuesOf(read, 1, true));
        return thread.toCompletableFuture()
                .orTimeout(LONG.toSeconds(), TimeUnit.SECONDS)
                .join();
    }

    private List<CompletionStage<GetReply>> readInOneRound(ReadLevel... levels) {
        placements.primary = Optional.of(N2);
        var reads = new ArrayList<CompletionStage<GetReply>>();
        long deadline = deadline(LONG);
        Round.run(() -> List.of(levels)
                .forEach(level -> reads.add(router.read(PARTITION, List.of(key("k")), level, deadline))));
        return reads;
    }

    @Test
    void aSecondaryServesASessionThatItHasReached() {
        local(Statuses.secondaryOf(N2, 9), 9);
        assertThat(values(read(new ReadLevel.Session(9))).index()).isEqualTo(9);
    }

    @Test
    void aSessionThatTheSecondaryWillNotReachSoonIsRoutedToThePrimary() {
        local(Statuses.secondaryOf(N2, 9), 9);
        var response = read(new ReadLevel.Session(10));
        var read = remote.get(N2).expectMessageClass(Replica.Read.class);
        assertThat(read.level()).isEqualTo(new ReadLevel.Session(10));
        read.replyTo().tell(valuesOf(read, 11, true));
        assertThat(values(response).index()).isEqualTo(11);
    }

    @Test
    void aSessionThatTheSecondaryIsAboutToReachWaitsForIt() {
        var front = KIT.<Replica.Command>createTestProbe();
        local(front, Statuses.secondaryOf(N2, 10), 9);
        read(new ReadLevel.Session(10));
        front.expectMessageClass(Replica.Read.class);
    }

    @Test
    void aRemovedReplicaServesOnlySessionsThatItHasReached() {
        placements.primary = Optional.of(N2);
        local(Statuses.removed(20), 9);
        assertThat(values(read(new ReadLevel.Session(9))).index()).isEqualTo(9);
        read(new ReadLevel.Session(10));
        remote.get(N2).expectMessageClass(Replica.Read.class);
        read(ReadLevel.EVENTUAL);
        remote.get(N2).expectMessageClass(Replica.Read.class);
    }

    @Test
    void anyLocalReplicaServesAReadWithoutAStalenessBound() {
        local(Statuses.cutOff(3), 3);
        assertThat(values(read(ReadLevel.EVENTUAL)).index()).isEqualTo(3);
    }

    @Test
    void aForwardedStrongReadProvesTheLocalReplicaFreshForABoundedRead() {
        var store = local(Statuses.secondaryOf(N2, 9), 9).store();
        var bounded = new ReadLevel.Eventual(Duration.ofMinutes(5).toMillis());

        var asked = read(bounded);
        var read = remote.get(N2).expectMessageClass(Replica.Read.class);
        read.replyTo().tell(valuesOf(read, 12, true));
        assertThat(values(asked).index()).isEqualTo(12);

        // The local replica has not applied index 12 yet.
        read(bounded);
        remote.get(N2).expectMessageClass(Replica.Read.class);

        ((FakeStore) store).reach(12);
        assertThat(values(read(bounded)).index()).isEqualTo(12);
        remote.get(N2).expectNoMessage();
    }

    @Test
    void aForwardedWriteAlsoProvesTheLocalReplicaFresh() {
        var store = (FakeStore) local(Statuses.secondaryOf(N2, 9), 9).store();
        var write = written(Acknowledgement.QUORUM, LONG, key("a"));
        respond(write, 10, "A");
        responses.await(1);
        store.reach(10);
        KIT.createTestProbe().awaitAssert(() -> {
            assertThat(read(new ReadLevel.Eventual(60_000)).toCompletableFuture())
                    .isDone();
            return null;
        });
    }

    @Test
    void aReadWhoseStalenessBoundCannotBeProvedIsRejectedAsTooStale() {
        var front = KIT.<Replica.Command>createTestProbe();
        local(front, Statuses.cutOff(3), 3);
        var response = read(new ReadLevel.Eventual(1_000));
        var read = front.expectMessageClass(Replica.Read.class);
        read.replyTo()
                .tell(new Replica.Settled(read.correlation(), new Rejection(ErrorReason.NO_QUORUM, "a minority")));
        assertThat((Rejection) join(response))
                .satisfies(rejection -> assertThat(rejection.reason()).isEqualTo(ErrorReason.TOO_STALE))
                .satisfies(rejection -> assertThat(rejection.message()).contains("1000 ms", "a minority"));
    }

    @Test
    void aNodeWithoutAReplicaForwardsAReadWithItsLevel() {
        placements.primary = Optional.of(N3);
        read(new ReadLevel.Eventual(1_000));
        assertThat(remote.get(N3).expectMessageClass(Replica.Read.class).level())
                .isEqualTo(new ReadLevel.Eventual(1_000));
        reachable(N3, false);
        // The read is sent again, to a node that can be reached.
        assertThat(remote.get(N2).expectMessageClass(Replica.Read.class).level())
                .isEqualTo(new ReadLevel.Eventual(1_000));
    }

    @Test
    void aLostConnectionRepeatsWritesAndReadsAtOnce() {
        written(Acknowledgement.QUORUM, Duration.ofHours(1), key("a"));
        read(ReadLevel.STRONG);
        remote.get(N2).expectMessageClass(Replica.Read.class);

        router.connectionLost(N2);

        assertThat(remote.get(N2).receiveSeveralMessages(2))
                .<Class<?>>map(Object::getClass)
                .containsExactlyInAnyOrder(Replica.Write.class, Replica.Read.class);
    }

    @Test
    void aResponseInPartsIsAssembledAndHasTheNewestIndex() {
        placements.primary = Optional.of(N2);
        var response = router.read(PARTITION, List.of(key("a"), key("b")), ReadLevel.STRONG, deadline(LONG));
        var first = remote.get(N2).expectMessageClass(Replica.Read.class);
        first.replyTo().tell(new Replica.ReadValues(first.correlation(), 4, true, List.of(FakeStore.got("1", 1))));
        var second = remote.get(N2).expectMessageClass(Replica.Read.class);
        assertThat(second.query()).isEqualTo(new Query.Keys(FakeStore.gets("b")));
        second.replyTo()
                .tell(new Replica.ReadValues(second.correlation(), 6, true, List.of(GetOutcome.getDefaultInstance())));
        assertThat(values(response).index()).isEqualTo(6);
        assertThat(values(response).outcomes()).hasSize(2);
        assertThat(values(response).value(1)).isEmpty();
    }

    @Test
    void requestsAreRejectedAtOnceIfNoReplicaIsLocalOrReachable() {
        placements.elsewhere = true;
        reachable(N2, false);
        reachable(N3, false);
        writeAll(PARTITION, List.of(key("a")), Acknowledgement.QUORUM, deadline(LONG), responses);
        assertThat(responses.await(1).get(0))
                .isEqualTo(rejected(
                        ErrorReason.NO_QUORUM,
                        "none of [n2, n3], the nodes that hold " + PARTITION + ", can be reached from n1"));
        reachable(N3, true);
        read(ReadLevel.EVENTUAL);
        remote.get(N3).expectMessageClass(Replica.Read.class);
    }

    @Test
    void aLearnerServesEventualReadsAndSessionsThatItHasReached() {
        var before = Statuses.secondaryOf(N2, 9);
        local(
                new io.aitta.raft.Status(
                        before.role(),
                        before.term(),
                        before.primary(),
                        false,
                        0,
                        true,
                        false,
                        before.commitIndex(),
                        before.lastIndex(),
                        before.lastTerm(),
                        new io.aitta.raft.Membership(List.of(N2, N3), List.of(N1))),
                9);
        assertThat(values(read(ReadLevel.EVENTUAL)).index()).isEqualTo(9);
        assertThat(values(read(new ReadLevel.Session(9))).index()).isEqualTo(9);
        var strong = read(ReadLevel.STRONG);
        assertThat(strong.toCompletableFuture()).isNotDone();
        remote.get(N2).expectMessageClass(Replica.Read.class);
    }

    /**
     * Callers get a response, not an exception: a retry on a timer's thread would be lost, and its caller wait forever.
     */
    @Test
    void aReadThatFailsInTheLocalStoreIsRejected() {
        var store = new FakeStore();
        store.reach(9);
        store.corrupt();
        var local = FakeReplicas.add(
                resources, N1, PARTITION, KIT.<Replica.Command>createTestProbe().getRef(), store);
        FakeReplicas.publish(local, Statuses.primary(N1, 9));
        var rejection = (Rejection) join(read(ReadLevel.STRONG));
        assertThat(rejection.reason()).isEqualTo(ErrorReason.NO_PRIMARY);
        assertThat(rejection.cause()).isEqualTo(RejectionCause.STORE_UNREADABLE);
        assertThat(rejection.message()).contains("could not be read", "a block is corrupt");
    }

    // ---- helpers ------------------------------------------------------------------------------------------------

    private void writeAll(
            PartitionId partition,
            List<byte[]> operations,
            Acknowledgement acknowledgement,
            long deadlineNanos,
            Consumer<Response> observer) {
        var writes = operations.stream()
                .map(operation -> Write.toPartition(partition, operation))
                .toList();
        router.write(writes, acknowledgement, deadlineNanos, WritePolicy.FAIL_FAST, observer);
    }

    private static void respond(Replica.Write write, long index, String... outcomes) {
        write.replyTo().tell(new Replica.Written(write.correlation(), index, outcomes(outcomes), null));
    }

    private Replica.Write written(Acknowledgement acknowledgement, Duration within, byte[]... operations) {
        placements.primary = Optional.of(N2);
        writeAll(PARTITION, List.of(operations), acknowledgement, deadline(within), responses);
        var write = remote.get(N2).expectMessageClass(Replica.Write.class);
        remote.get(N2).expectNoMessage(Duration.ZERO);
        return write;
    }

    private CompletionStage<GetReply> read(ReadLevel level) {
        return router.read(PARTITION, List.of(key("k")), level, deadline(LONG));
    }

    @Test
    void aScanWhoseNodeIsLostExpiresOrContinuesElsewhereIfItIsRelaxed() {
        placements.primary = Optional.of(N3);
        long deadline = System.nanoTime() + LONG.toNanos();
        var strict = ScanQuery.of(Selection.of(KeySpan.ALL).inKeyOrder(), ScanQuery.Content.VALUES, 1, 1)
                .withSnapshot("n2/7");
        var relaxed = ScanQuery.of(Selection.of(KeySpan.ALL).inKeyOrder(), ScanQuery.Content.VALUES, 1, 1)
                .withSnapshot("n2/8")
                .withRelaxed(true);
        var response = router.scan(PARTITION, strict, ReadLevel.STRONG, deadline);
        router.scan(PARTITION, relaxed, ReadLevel.STRONG, deadline);
        remote.get(N2).receiveSeveralMessages(2, LONG);

        reachable(N2, false);

        assertThat(response).succeedsWithin(LONG).isEqualTo(SnapshotId.expired(PARTITION, "n2/7"));
        assertThat(remote.get(N3).expectMessageClass(Replica.Read.class, LONG).query())
                .isEqualTo(relaxed.withSnapshot(""));
    }

    private static Replica.ReadValues valuesOf(Replica.Read read, long index, boolean strong) {
        return new Replica.ReadValues(read.correlation(), index, strong, List.of(FakeStore.got("v", 1)));
    }

    private static GetReply.Found values(CompletionStage<GetReply> response) {
        return (GetReply.Found) join(response);
    }

    private static GetReply join(CompletionStage<GetReply> response) {
        return response.toCompletableFuture()
                .orTimeout(LONG.toMillis(), TimeUnit.MILLISECONDS)
                .join();
    }

    private LocalReplica local(io.aitta.raft.Status status, long applied) {
        return local(KIT.createTestProbe(), status, applied);
    }

    private LocalReplica local(TestProbe<Replica.Command> front, io.aitta.raft.Status status, long applied) {
        var store = new FakeStore();
        store.reach(applied);
        var local = FakeReplicas.add(resources, N1, PARTITION, front.getRef(), store);
        FakeReplicas.publish(local, status);
        return local;
    }

    private void reachable(NodeId node, boolean reachable) {
        health.with(node.value(), reachable ? NodeState.UP : NodeState.UNREACHABLE);
        FakeReplicas.tellReachability(replicas, node, reachable);
    }

    private static long deadline(Duration within) {
        return System.nanoTime() + within.toNanos();
    }

    private static List<byte[]> outcomes(String... outcomes) {
        return java.util.Arrays.stream(outcomes).map(FakeStore::key).toList();
    }

    private static WriteReply done(WriteReply told, String outcome, long index) {
        var same = (WriteReply.Done) told;
        assertThat(same.outcome()).isEqualTo(key(outcome));
        return new WriteReply.Done(same.outcome(), index);
    }

    private static WriteReply rejected(ErrorReason reason, String message) {
        return new Rejection(reason, message);
    }
}
