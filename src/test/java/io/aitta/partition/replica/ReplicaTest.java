package io.aitta.partition.replica;

import static io.aitta.partition.replica.FakePlacements.PARTITION;
import static io.aitta.partition.replica.FakeStore.key;
import static io.aitta.partition.replica.Statuses.N1;
import static io.aitta.partition.replica.Statuses.N2;
import static io.aitta.partition.replica.Statuses.N3;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.util.concurrent.Uninterruptibles;
import com.google.protobuf.ByteString;
import com.typesafe.config.ConfigFactory;
import io.aitta.Await;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.kv.Operations;
import io.aitta.kv.Seals;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.space.WorkMemory;
import io.aitta.partition.replica.host.ReplicaHost;
import io.aitta.partition.replica.host.TestEntity;
import io.aitta.partition.replica.remote.RequestTransport;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.partition.transport.FakeTransport;
import io.aitta.partition.transport.MessageBatch.Envelope;
import io.aitta.platform.health.FakeHealth;
import io.aitta.platform.metrics.ReplicaMetrics;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.record.v1.SealLevel;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.raft.Effect;
import io.aitta.raft.Input;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Membership;
import io.aitta.raft.PeerMessage;
import io.aitta.raft.Status;
import io.aitta.raft.Term;
import io.aitta.storage.journal.NoBinlogs;
import io.aitta.storage.rocksdb.DiskSpace;
import io.aitta.storage.rocksdb.ReplicaStore;
import io.aitta.storage.rocksdb.Store;
import io.aitta.storage.rocksdb.StoreStatistics;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import java.util.stream.IntStream;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.actor.testkit.typed.javadsl.TestProbe;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.cluster.sharding.ShardRegion;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Tests how the replica on n1 handles requests. The test itself takes the place of the log. */
class ReplicaTest {
    private static final ActorTestKit KIT = ActorTestKit.create(ConfigFactory.defaultReference());

    private volatile LongSupplier nanos = System::nanoTime;
    private final NodeResources resources =
            FakeReplicas.node(new NodeClock(System::currentTimeMillis, () -> nanos.getAsLong()));
    private final LocalReplicas replicas = resources.replicas();
    private final FakeStore store = new FakeStore();
    private final FakePlacements placements = new FakePlacements();
    private volatile Set<NodeId> reachable = Set.of();
    /** Whether the primary in the replica's status takes requests. */
    private volatile boolean isPrimaryReachable = true;

    private volatile Set<NodeId> stalled = Set.of();
    private final TestProbe<Object> log = KIT.createTestProbe();
    private static final ReplicaLog.Command FAIL = new ReplicaLog.Reachability(N1);
    private static final ReplicaLog.Command HANG = new ReplicaLog.Reachability(N2);
    private static final ReplicaLog.Command MARK = new ReplicaLog.Reachability(N3);
    private final CountDownLatch hanging = new CountDownLatch(1);

    private final TestProbe<Sent> transport = KIT.createTestProbe();
    private final TestProbe<Replica.Command> forwarded = KIT.createTestProbe();
    private final TestProbe<Replica.Response> requester = KIT.createTestProbe();
    private TestEntity entity;
    private ActorRef<Replica.Command> front;
    private ReplicaLog.Batch lastBatch;
    private LocalReplica local;
    private long transferBegunNanos;
    private InFlightWrites inFlight;
    private long lastGroup;

    private record Sent(NodeId to, List<Envelope> envelopes) {}

    @AfterAll
    static void stop() {
        KIT.shutdownTestKit();
    }

    @BeforeEach
    void start() {
        begin();
        KIT.createTestProbe().awaitAssert(() -> {
            assertThat(replicas.get(PARTITION)).isNotNull();
            return null;
        });
    }

    private void begin() {
        var wiring = new ReplicaWiring(
                N1,
                resources,
                placements,
                () -> ClusterFacts.UNKNOWN,
                new ReplicaWiring.Tuning(
                        null, bound -> 0, new ReplicaLimits(8, 2, 4, 500, Duration.ofSeconds(5)::toNanos), null),
                new ReplicaWiring.Storage(new OneReplica(store), new NoBinlogs(), null),
                new ReplicaWiring.Peers(
                        new FakeHealth() {
                            @Override
                            public boolean isConnected(NodeId node) {
                                return reachable.contains(node);
                            }

                            @Override
                            public boolean isReachable(NodeId node) {
                                return reachable.contains(node) || isPrimaryReachable && node.equals(knownPrimary());
                            }

                            @Override
                            public boolean hasHungDisk(NodeId node) {
                                return stalled.contains(node);
                            }
                        },
                        (partition, node) -> forwarded.getRef()::tell,
                        FakeReplicas.transport(
                                N1, resources, (to, batch) -> transport.getRef().tell(new Sent(to, batch.envelopes()))),
                        null),
                new ReplicaWiring.Observers((partition, term) -> {}, ReplicaMetrics.none()));
        entity = TestEntity.spawn(KIT, wiring, PARTITION, (actor, replica, writes) -> {
            inFlight = writes;
            local = replica;
            return new FakeLog(message -> {
                if (message == FAIL) {
                    throw new IllegalStateException("the binlog fails, as the test wants it");
                }
                log.getRef().tell(message);
                if (message == HANG) {
                    Uninterruptibles.awaitUninterruptibly(hanging);
                }
            });
        });
        front = entity.ref();
    }

    @AfterEach
    void end() {
        entity.stop();
    }

    // ---- writes -------------------------------------------------------------------------------------------------

    private NodeId knownPrimary() {
        return replicas.get(PARTITION).primary().orElse(null);
    }

    @Test
    void writesArrivingWhileTheBinlogIsBusyFormOneBatchInOrder() {
        becomes(Statuses.primary(N1, 1));
        write(1, false);
        assertThat(proposed()).containsExactly("1/0");
        write(2, false);
        write(1, false);
        log.expectNoMessage(Duration.ofMillis(50));
        evaluated(List.of());
        assertThat(proposed()).containsExactly("2/0", "2/1", "3/0");
    }

    @Test
    void thePrimaryLearnsOfALostConnectionWhileTheNodeStillCountsAsConnected() {
        reachable = Set.of(N2);
        becomes(Statuses.primary(N1, 1));
        var network = new FakeTransport(N1, 1);
        new RequestTransport(network, replicas, resources.clock(), (partition, request) -> {})
                .start(response -> {}, node -> {});

        network.loseConnectionTo(N2);

        log.expectMessage(new ReplicaLog.ConnectionLost(N2));
    }

    @Test
    void writesThatDidNotFitIntoTheEntryGoFirstInTheNextBatch() {
        becomes(Statuses.primary(N1, 1));
        write(1, false);
        propose();
        write(1, false);
        write(2, false);
        evaluated(List.of());
        var batch = propose().writes();
        write(1, false);

        evaluated(batch.subList(1, 2));

        assertThat(proposed()).containsExactly("3/0", "3/1", "4/0");
    }

    @Test
    void writesWaitWhileTheStoreHasABacklogAndTheNodeHasUsedUpItsRate() {
        becomes(Statuses.primary(N1, 1));
        resources.pacer().setBacklog(1);
        long before = System.nanoTime();
        resources.pacer().proposed(1 << 20, resources.clock().nanos());

        write(1, false);

        assertThat(proposed()).containsExactly("1/0");
        assertThat(Duration.ofNanos(System.nanoTime() - before))
                .as("1 MiB at 4 MiB/s")
                .isGreaterThanOrEqualTo(Duration.ofMillis(250));
    }

    @Test
    void aPacedBatchIsNotPostponedByOtherPartitions() {
        becomes(Statuses.primary(N1, 1));
        resources.pacer().setBacklog(1);
        resources.pacer().proposed(4 << 20, resources.clock().nanos());
        write(1, false);
        Await.until("the write waits", () -> replicas.get(PARTITION).gauges().queuedWrites() > 0);

        resources.pacer().proposed(1 << 30, resources.clock().nanos());

        assertThat(proposed()).containsExactly("1/0");
    }

    @Test
    void aBatchThatExceedsTheQueueIsRejectedWhole() {
        write(6, false);
        write(4, false);
        write(2, false);
        var rejected = rejectionOf(2);
        assertThat(rejected.reason()).isEqualTo(ErrorReason.OVERLOADED);
        assertThat(rejected.message()).contains("6 writes");

        becomes(Statuses.primary(N1, 1));
        var first = propose();
        assertThat(first.writes()).extracting(Replica.Write::correlation).containsExactly(1L);
        assertThat(first.mostOperations()).isEqualTo(4);
        evaluated(List.of());
        assertThat(proposed()).containsExactly("3/0", "3/1");
    }

    @Test
    void declinedWritesAreForwarded() {
        becomes(Statuses.primary(N1, 1));
        write(1, false);
        var source = propose().source();
        // The log reports the new primary before it returns the writes that it did not take.
        becomes(Statuses.secondaryOf(N2, 1));
        front.tell(new Replica.Task(
                () -> source.onDeclined(new Effect.Declined(Effect.Reason.NOT_PRIMARY, "not primary"))));
        assertThat(forwarded.expectMessageClass(Replica.Write.class).hops()).isEqualTo(1);
    }

    @Test
    void writesDisplacedByAnotherPrimaryAreRejected() {
        becomes(Statuses.primary(N1, 1));
        write(2, false);
        inFlight.propose(new Proposer.Proposal(
                new byte[0],
                List.of(new Proposer.Evaluated(propose().writes().get(0), 0, List.of(new byte[1]))),
                List.of(),
                0));
        inFlight.accepted(new LogIndex(2), new Term(1));
        inFlight.applied(new LogIndex(2), new Term(2));
        var rejected = rejectionOf(1);
        assertThat(rejected.reason()).isEqualTo(ErrorReason.NO_PRIMARY);
    }

    @Test
    void aBatchThatOnlyAddsDataTakesNoLogEntryWhileADiskIsNearlyFull() {
        becomes(Statuses.primary(N1, 1));
        resources.disks().heard(N3, DiskSpace.LOW);
        var key = ByteString.copyFromUtf8("k");
        var set = Operations.set(key, key, null);
        front.tell(Requests.write(1, false, 30_000, requester.getRef(), 0, List.of(set, set)));
        var rejected = rejectionOf(1);
        assertThat(rejected.reason()).isEqualTo(ErrorReason.DISK_FULL);
        assertThat(rejected.message()).contains("node n3", "Delete data");
        front.tell(Requests.write(
                2, false, 30_000, requester.getRef(), 0, List.of(set, Operations.deleteRange(KeySpan.ALL, null))));
        assertThat(proposed()).containsExactly("2/0", "2/1");

        resources.disks().heard(N3, DiskSpace.ENOUGH);
        evaluated(List.of());
        front.tell(Requests.write(3, false, 30_000, requester.getRef(), 0, List.of(set)));
        assertThat(proposed()).containsExactly("3/0");
    }

    @Test
    void aMinorityRejectsWritesAndStrongReadsAtOnce() {
        becomes(Statuses.cutOff(1));
        write(2, false);
        assertThat(rejection().reason()).isEqualTo(ErrorReason.NO_QUORUM);
        read(ReadLevel.STRONG);
        assertThat(rejection().reason()).isEqualTo(ErrorReason.NO_QUORUM);
    }

    /** This node's own disk may hang too, without a write that would show it. */
    @Test
    void aRejectionReportsThatTheDisksOfTheOtherVotersHang() {
        stalled = Set.of(N2, N3);
        becomes(Statuses.cutOff(1));
        write(2, false);
        var rejected = rejection();
        assertThat(rejected.reason()).isEqualTo(ErrorReason.DISK_STALLED);
        assertThat(rejected.message()).contains("the disks of [n2, n3] hang");
    }

    @Test
    void writesThatAPrimaryDoesNotStartInTimeAreRejectedAsLate() {
        becomes(Statuses.primary(N1, 1));
        write(1, false);
        propose();
        front.tell(Requests.write(9, false, 30, requester.getRef(), 0, List.of(new byte[1])));
        assertThat(rejection().reason()).isEqualTo(ErrorReason.DEADLINE_EXCEEDED);
    }

    @Test
    void requestsThatFindNoPrimaryInTimeAreRejected() {
        front.tell(Requests.write(1, false, 500, requester.getRef(), 0, List.of(new byte[1])));
        assertThat(rejection().reason()).isEqualTo(ErrorReason.NO_PRIMARY);
    }

    @Test
    void requestsForwardedTooOftenAreRejected() {
        becomes(Statuses.secondaryOf(N2, 1));
        front.tell(Requests.write(1, false, 5_000, requester.getRef(), 16, List.of(new byte[1])));
        assertThat(rejection().message()).contains("forwarded 16 times");
    }

    @Test
    void theRejectionOfAMinorityNamesTheUnreachableNodes() {
        becomes(Statuses.cutOff(1));
        write(1, false);
        assertThat(rejection().message())
                .contains("n1 reaches no majority of the voters [n1, n2, n3]", "[n2, n3] cannot be reached");
        becomes(Statuses.primary(N1, 1));
        write(1, false);
        assertThat(proposed()).containsExactly("2/0");
    }

    // ---- primary transfer --------------------------------------------------------------------------------------

    @Test
    void requestsWaitingDuringATransferAreForwardedOnceTheNewPrimaryIsKnown() {
        becomes(transferring());
        write(2, false);
        read(ReadLevel.STRONG);
        forwarded.expectNoMessage(Duration.ofMillis(60));
        becomes(Statuses.secondaryOf(N2, 1));
        assertThat(forwarded.expectMessageClass(Replica.Write.class).operations())
                .hasSize(2);
        forwarded.expectMessageClass(Replica.Read.class);
        KIT.createTestProbe().awaitAssert(() -> {
            assertThat(List.copyOf(resources.counters().primaryTransfers())).hasSize(1);
            return null;
        });
        assertThat(Duration.ofNanos(resources.counters().primaryTransfers().element()))
                .isBetween(Duration.ofMillis(60), Duration.ofSeconds(20));
        // Later writes are forwarded, too.
        write(1, false);
        forwarded.expectMessageClass(Replica.Write.class);
    }

    @Test
    void aFailedTransferIsNotCounted() {
        becomes(transferring());
        write(1, false);
        becomes(Statuses.primary(N1, 1));
        assertThat(proposed()).containsExactly("1/0");
        // The response to this read shows that the replica has handled the signal of the status.
        read(ReadLevel.STRONG);
        requester.expectMessageClass(Replica.ReadValues.class);
        becomes(Statuses.secondaryOf(N2, 1));
        write(1, false);
        evaluated(List.of());
        forwarded.expectMessageClass(Replica.Write.class);
        assertThat(List.copyOf(resources.counters().primaryTransfers())).isEmpty();
    }

    @Test
    void aStoppedReplicaForwardsWaitingRequests() {
        becomes(Statuses.secondaryOf(N2, 10));
        read(new ReadLevel.Session(10));
        front.tell(Replica.Signal.STOP);
        forwarded.expectMessageClass(Replica.Read.class);
        requester.expectNoMessage(Duration.ofMillis(20));
    }

    @Test
    void aRetiringReplicaForwardsForAWhileBeforeItsShardBuffersRequests() {
        becomes(Statuses.secondaryOf(N2, 1));
        long before = System.nanoTime();
        front.tell(Replica.Signal.RETIRE);
        write(1, false);
        forwarded.expectMessageClass(Replica.Write.class);
        expectPassivation();
        assertThat(Duration.ofNanos(System.nanoTime() - before)).isGreaterThanOrEqualTo(Duration.ofMillis(200));
        write(1, false);
        forwarded.expectMessageClass(Replica.Write.class);
        front.tell(Replica.Signal.STOP);
        log.expectTerminated(front);
    }

    /** The next primary may commit the entry, and then runs the batch that its lane has sent behind it. */
    @Test
    void anUncommittedRejectionHasAnUnknownOutcomeIfTheReplicaMoves() {
        assertThat(retireWithUncommittedRejection()).isInstanceOf(WriteReply.Unknown.class);
    }

    @Test
    void anUncommittedRejectionStaysARejectionIfALoadHasReplacedTheTable() {
        placements.isReplaced = true;
        assertThat(retireWithUncommittedRejection()).isInstanceOf(Rejection.class);
    }

    private Object retireWithUncommittedRejection() {
        becomes(Statuses.primary(N1, 1));
        write(1, false);
        var outcomes = List.of(Seals.rejection(SealLevel.SEAL_LEVEL_ALL).toByteArray());
        inFlight.propose(new Proposer.Proposal(
                new byte[0], List.of(new Proposer.Evaluated(propose().writes().get(0), 0, outcomes)), List.of(), 0));
        inFlight.accepted(new LogIndex(2), new Term(1));
        evaluated(List.of());
        front.tell(Replica.Signal.RETIRE);
        expectPassivation();
        front.tell(Replica.Signal.STOP);
        return requester.expectMessageClass(Replica.Settled.class).response();
    }

    /** {@link ReplicaHost} found no replica that it had to stop first. */
    @Test
    void aReplicaWhoseRemovalBeganWhileItWasStartedRetiresByItself() {
        entity.stop();
        replicas.leaving().add(PARTITION);
        begin();
        expectPassivation();
        assertThat(replicas.get(PARTITION)).isNull();
    }

    @Test
    void aRetiringReplicaStopsAtOnceIfItsNodeStops() {
        becomes(Statuses.secondaryOf(N2, 1));
        // Both messages are in the mailbox before the replica handles one.
        local.actor().tell(HANG);
        log.expectMessage(HANG);
        front.tell(Replica.Signal.RETIRE);
        front.tell(Replica.Signal.STOP);
        hanging.countDown();
        log.expectTerminated(front);
        entity.shard().expectNoMessage(Duration.ofMillis(10));
    }

    @Test
    void writesThatTheLogNeverTookBeforeItStoppedAreForwarded() {
        becomes(Statuses.primary(N1, 1));
        write(1, false);
        propose();
        becomes(Statuses.secondaryOf(N2, 1));
        front.tell(Replica.Signal.STOP);
        assertThat(forwarded.expectMessageClass(Replica.Write.class).correlation())
                .isEqualTo(1);
    }

    @Test
    void requestsForwardedBackAndForthPauseBeforeTheNextHop() {
        becomes(Statuses.secondaryOf(N2, 1));
        long before = System.nanoTime();
        front.tell(Requests.write(1, false, 5_000, requester.getRef(), 3, List.of(new byte[1])));
        assertThat(forwarded.expectMessageClass(Replica.Write.class).hops()).isEqualTo(4);
        assertThat(Duration.ofNanos(System.nanoTime() - before)).isGreaterThan(Duration.ofMillis(10));
    }

    // ---- a binlog that fails ------------------------------------------------------------------------------------

    @Test
    void aPrimaryWhoseBinlogFailsRepeatsItsResignationUntilItIsBack() {
        becomes(Statuses.primary(N1, 1));
        failLog();
        for (int i = 0; i < 2; i++) {
            for (var peer : List.of(N2, N3)) {
                assertThat(transport.receiveMessage())
                        .isEqualTo(new Sent(
                                peer, List.of(new Envelope(PARTITION, new PeerMessage.Resigned(new Term(1))))));
            }
        }
        becomes(Statuses.secondaryOf(N2, 1));
        failLog();
        transport.expectNoMessage(Duration.ofMillis(50));
    }

    /** If this is {@code _meta}, the topology cannot name the new primary before a write has reached it. */
    @Test
    void aPrimaryWhoseBinlogHasFailedForwardsRequestsWhileTheTopologyStillNamesIt() {
        reachable = Set.of(N2, N3);
        placements.primary = Optional.of(N1);
        becomes(Statuses.primary(N1, 1));
        write(1, false);
        propose();
        failLog();
        assertThat(forwarded.expectMessageClass(Replica.Write.class).correlation())
                .isEqualTo(1);
        read(ReadLevel.STRONG);
        forwarded.expectMessageClass(Replica.Read.class);
    }

    @Test
    void duringReplayRequestsAreForwardedOnceTheTopologyNamesAnotherPrimary() {
        reachable = Set.of(N2, N3);
        placements.primary = Optional.of(N1);
        write(1, false);
        forwarded.expectNoMessage(Duration.ofMillis(60));
        placements.primary = Optional.of(N2);
        forwarded.expectMessageClass(Replica.Write.class);
    }

    /** The node may stay up for some seconds. Without this message, its peers would wait for it. */
    @Test
    void aStoppedPrimaryAnnouncesItsResignation() {
        becomes(Statuses.primary(N1, 1));
        front.tell(Replica.Signal.STOP);
        for (var peer : List.of(N2, N3)) {
            assertThat(transport.receiveMessage())
                    .isEqualTo(new Sent(peer, List.of(new Envelope(PARTITION, new PeerMessage.Resigned(new Term(1))))));
        }
    }

    private void failLog() {
        local.actor().tell(FAIL);
    }

    @Test
    void theLeaseIsRequestedOnceHoweverManyReadsWait() {
        store.reach(1);
        becomes(lapsed());
        long before = System.nanoTime();
        read(ReadLevel.STRONG);
        read(ReadLevel.STRONG);
        for (int i = 0; i < 1_000; i++) {
            front.tell(Replica.Signal.WAKE);
        }
        // This read is served at once, when the replica has handled everything before it.
        read(ReadLevel.EVENTUAL);
        requester.expectMessageClass(Replica.ReadValues.class);
        local.actor().tell(MARK);
        long millis = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - before);
        int asked = 0;
        for (var message = log.receiveMessage(); message != MARK; message = log.receiveMessage()) {
            assertThat(((ReplicaLog.Decide) message).input()).isInstanceOf(Input.ConfirmLease.class);
            asked++;
        }
        assertThat((long) asked).as("once, and again every 20 ms").isBetween(1L, 1 + millis / 20);
    }

    // ---- slow-down ----------------------------------------------------------------------------------------------

    @Test
    void writesAreThrottledForALearnerUntilTheThrottleExpires() {
        var learner = new NodeId("n9");
        becomes(with(new Membership(Statuses.ALL.voters(), List.of(learner))));
        slowDownFor(N2);
        assertThat(local.slowedFor()).isEmpty();
        slowDownFor(learner);
        assertThat(local.slowedFor()).contains(learner);
        local.throttle.onLag(OptionalLong.of(1_000), System.nanoTime());
        write(1, false);
        assertThat(proposed()).containsExactly("1/0");
        evaluated(List.of());
        becomes(with(Membership.ofVoters(N1, N2, N3, learner)));
        assertThat(local.slowedFor()).isEmpty();
    }

    private void slowDownFor(NodeId node) {
        local.throttle.startOrExtend(node, local.status().orElseThrow(), System.nanoTime());
    }

    // ---- reads --------------------------------------------------------------------------------------------------

    @Test
    void aSessionReadWithinTheLocalLogIsServedOnceItIsApplied() {
        // The time stands still, so the read does not wait for too long.
        long now = System.nanoTime();
        nanos = () -> now;
        store.reach(9);
        becomes(Statuses.secondaryOf(N2, 10));
        read(new ReadLevel.Session(10));
        store.reach(10);
        front.tell(Replica.Signal.WAKE);
        assertThat(requester.expectMessageClass(Replica.ReadValues.class).index())
                .isEqualTo(10);
        forwarded.expectNoMessage(Duration.ZERO);
    }

    @Test
    void aSessionReadThatWaitsTooLongIsForwardedToThePrimary() {
        becomes(Statuses.secondaryOf(N2, 10));
        read(new ReadLevel.Session(10));
        var read = forwarded.expectMessageClass(Replica.Read.class);
        assertThat(read.level()).isEqualTo(new ReadLevel.Session(10));
        assertThat(read.hops()).isEqualTo(1);
    }

    /** The response to a FAST write has the index of the write before it is applied. */
    @Test
    void thePrimaryServesASessionWithAFastWriteOnceThatIsApplied() {
        store.reach(9);
        becomes(Statuses.primary(N1, 10));
        read(new ReadLevel.Session(10));
        requester.expectNoMessage(Duration.ofMillis(50));
        store.reach(10);
        front.tell(Replica.Signal.WAKE);
        assertThat(requester.expectMessageClass(Replica.ReadValues.class).index())
                .isEqualTo(10);
    }

    @Test
    void thePrimaryServesASessionByAStrongReadHoweverNewItIs() {
        store.reach(3);
        becomes(Statuses.primary(N1, 3));
        read(new ReadLevel.Session(1_000));
        assertThat(requester.expectMessageClass(Replica.ReadValues.class).strong())
                .isTrue();
    }

    @Test
    void aForwardedReadIsServedOnTheTransportsThreadUnlessItMustWaitOrFails() {
        var here = new FakeTransport(N1, 1);
        var there = new FakeTransport(N2, 2);
        FakeTransport.connect(here, there);
        new RequestTransport(here, replicas, resources.clock(), null).start(response -> {}, node -> {});
        var origin = new RequestTransport(there, replicas, resources.clock(), null);
        var responders = new CopyOnWriteArrayList<Thread>();
        origin.start(
                response -> {
                    responders.add(Thread.currentThread());
                    requester.getRef().tell(response);
                },
                node -> {});
        var read = Requests.read(ReadLevel.STRONG, 30_000, requester.getRef(), 77, 0, FakeStore.gets("k"));

        becomes(lapsed());
        origin.of(PARTITION, N1).tell(read);
        becomes(Statuses.primary(N1, 3));
        requester.expectMessageClass(Replica.ReadValues.class);
        origin.of(PARTITION, N1).tell(read);
        assertThat(requester.expectMessageClass(Replica.ReadValues.class).strong())
                .isTrue();
        store.corrupt();
        origin.of(PARTITION, N1).tell(read);
        requester.expectMessageClass(Replica.Settled.class);

        assertThat(responders).map(Thread.currentThread()::equals).containsExactly(false, true, false);
    }

    private static Status lapsed() {
        var leased = Statuses.primary(N1, 3);
        return new Status(
                leased.role(),
                leased.term(),
                leased.primary(),
                true,
                System.nanoTime() - 1,
                true,
                false,
                leased.commitIndex(),
                leased.lastIndex(),
                leased.lastTerm(),
                leased.membership());
    }

    @Test
    void aStrongReadWaitsForTheLeaseToBeRenewed() {
        becomes(lapsed());
        read(ReadLevel.STRONG);
        log.fishForMessage(
                Duration.ofSeconds(30),
                message -> message instanceof ReplicaLog.Decide decide && decide.input() instanceof Input.ConfirmLease
                        ? org.apache.pekko.actor.testkit.typed.javadsl.FishingOutcomes.complete()
                        : org.apache.pekko.actor.testkit.typed.javadsl.FishingOutcomes.continueAndIgnore());
        becomes(Statuses.primary(N1, 3));
        assertThat(requester.expectMessageClass(Replica.ReadValues.class).strong())
                .isTrue();
    }

    @Test
    void aBoundedReadWithoutLocalEvidenceIsForwardedToThePrimary() {
        becomes(Statuses.secondaryOf(N3, 3));
        read(new ReadLevel.Eventual(100));
        assertThat(forwarded.expectMessageClass(Replica.Read.class).level()).isEqualTo(new ReadLevel.Eventual(100));
    }

    @Test
    void theAppliedStateIsServedWithoutAStalenessBound() {
        store.reach(2);
        read(ReadLevel.EVENTUAL);
        assertThat(requester.expectMessageClass(Replica.ReadValues.class).index())
                .isEqualTo(2);
    }

    @Test
    void aReplicaThatHasAppliedNothingServesNoReads() {
        var secondary = Statuses.secondaryOf(N2, 0);
        becomes(new Status(
                secondary.role(),
                secondary.term(),
                secondary.primary(),
                false,
                0,
                false,
                false,
                LogIndex.ZERO,
                LogIndex.ZERO,
                Term.ZERO,
                Membership.NONE));
        read(ReadLevel.EVENTUAL);
        forwarded.expectMessageClass(Replica.Read.class);
        read(new ReadLevel.Session(0));
        forwarded.expectMessageClass(Replica.Read.class);
    }

    @Test
    void aReadThatFailsInTheStoreIsRejectedAndTheReplicaKeepsRunning() {
        store.corrupt();
        store.reach(9);
        becomes(Statuses.primary(N1, 9));
        read(ReadLevel.STRONG);
        expectUnreadable();

        becomes(lapsed());
        read(ReadLevel.STRONG);
        log.expectMessage(new ReplicaLog.Decide(new Input.ConfirmLease()));
        becomes(Statuses.primary(N1, 9));
        expectUnreadable();

        becomes(Statuses.secondaryOf(N2, 10));
        read(ReadLevel.EVENTUAL);
        expectUnreadable();
        // The time stands still, so the read does not wait for too long.
        long now = System.nanoTime();
        nanos = () -> now;
        read(new ReadLevel.Session(10));
        store.reach(10);
        front.tell(Replica.Signal.WAKE);
        expectUnreadable();

        becomes(Statuses.primary(N1, 9));
        write(1, false);
        assertThat(proposed()).containsExactly("1/0");
    }

    private Rejection rejection() {
        return (Rejection) requester.expectMessageClass(Replica.Settled.class).response();
    }

    private Rejection rejectionOf(long correlation) {
        var settled = requester.expectMessageClass(Replica.Settled.class);
        assertThat(settled.correlation()).isEqualTo(correlation);
        return (Rejection) settled.response();
    }

    private void expectUnreadable() {
        var rejected = rejection();
        assertThat(rejected.reason()).isEqualTo(ErrorReason.NO_PRIMARY);
        assertThat(rejected.message()).contains("could not be read", "a block is corrupt");
    }

    @Test
    void readsThatWaitAreBounded() {
        IntStream.range(0, 3).forEach(i -> read(ReadLevel.STRONG));
        assertThat(rejection().reason()).isEqualTo(ErrorReason.OVERLOADED);
    }

    @Test
    void aStoppingReplicaRejectsAllWaitingRequests() {
        write(2, false);
        // The third read does not fit. Its rejection shows that the replica has received the other requests.
        IntStream.range(0, 3).forEach(i -> read(ReadLevel.STRONG));
        assertThat(rejection().reason()).isEqualTo(ErrorReason.OVERLOADED);
        entity.stop();
        for (int i = 0; i < 3; i++) {
            assertThat(rejection().reason()).isEqualTo(ErrorReason.STOPPING);
        }
    }

    // ---- helpers ------------------------------------------------------------------------------------------------

    private void becomes(Status status) {
        if (status.transferring()) {
            transferBegunNanos = System.nanoTime();
        }
        local.progress().publish(new ReplicaStatus.Open(status, Long.MAX_VALUE, false, false, transferBegunNanos));
        front.tell(Replica.Signal.WAKE);
    }

    private static Status transferring() {
        var status = Statuses.primary(N1, 1);
        return new Status(
                status.role(),
                status.term(),
                status.primary(),
                false,
                status.leaseUntilNanos(),
                true,
                true,
                status.commitIndex(),
                status.lastIndex(),
                status.lastTerm(),
                status.membership());
    }

    private static Status with(Membership membership) {
        var status = Statuses.primary(N1, 1);
        return new Status(
                status.role(),
                status.term(),
                status.primary(),
                true,
                status.leaseUntilNanos(),
                true,
                false,
                status.commitIndex(),
                status.lastIndex(),
                status.lastTerm(),
                membership);
    }

    private void write(int operations, boolean fast) {
        var all = IntStream.range(0, operations).mapToObj(i -> new byte[1]).toList();
        front.tell(Requests.write(++lastGroup, fast, 30_000, requester.getRef(), 0, all));
    }

    private void read(ReadLevel level) {
        front.tell(Requests.read(level, 30_000, requester.getRef(), 77, 0, FakeStore.gets("k")));
    }

    private void expectPassivation() {
        entity.shard().expectMsgClass(Duration.ofSeconds(60), ShardRegion.Passivate.class);
    }

    /** Ends the last batch, as the log does when it has made an entry of it. */
    private void evaluated(List<Replica.Write> rest) {
        var source = lastBatch.source();
        front.tell(new Replica.Task(() -> source.onEvaluated(rest)));
    }

    private ReplicaLog.Batch propose() {
        var message = log.receiveMessage();
        // A read that waits for the lease asks again every 20 ms, so a slow machine leaves such requests behind.
        while (message.equals(new ReplicaLog.Decide(new Input.ConfirmLease()))) {
            message = log.receiveMessage();
        }
        assertThat(message).isInstanceOf(ReplicaLog.Batch.class);
        lastBatch = (ReplicaLog.Batch) message;
        return lastBatch;
    }

    private List<String> proposed() {
        return propose().writes().stream()
                .flatMap(run -> IntStream.range(0, run.count()).mapToObj(i -> run.correlation() + "/" + i))
                .toList();
    }

    /** A store that holds one replica. */
    private record OneReplica(ReplicaStore replica) implements Store {
        @Override
        public WorkMemory workMemory() {
            return new WorkMemory(0);
        }

        @Override
        public Optional<ReplicaStore> find(PartitionId partition) {
            return Optional.of(replica);
        }

        @Override
        public double backlog() {
            return 0;
        }

        @Override
        public ReplicaStore replica(PartitionId id) {
            return replica;
        }

        @Override
        public Set<PartitionId> partitions() {
            return Set.of(PARTITION);
        }

        @Override
        public void drop(PartitionId id) {}

        @Override
        public void flush() {}

        @Override
        public long sizeBytes() {
            return 0;
        }

        @Override
        public StoreStatistics statistics() {
            return StoreStatistics.NONE;
        }

        @Override
        public long[] bucketBytes(PartitionId partition) {
            return new long[0];
        }

        @Override
        public Map<PartitionId, Long> replicaBytes() {
            return Map.of();
        }

        @Override
        public void close() {}
    }
}
