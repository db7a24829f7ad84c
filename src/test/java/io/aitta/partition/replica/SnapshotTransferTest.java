package io.aitta.partition.replica;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.kv.rows.KeySpan;
import io.aitta.partition.agent.NodeAgentClient;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.snapshot.SnapshotLimits;
import io.aitta.partition.replica.snapshot.SnapshotSettings;
import io.aitta.partition.transport.DataTransport;
import io.aitta.partition.transport.Resets;
import io.aitta.partition.watch.ChangeAccess;
import io.aitta.partition.watch.ChangeTails;
import io.aitta.proto.record.v1.DataMessage;
import io.aitta.proto.record.v1.SnapshotResponse;
import io.aitta.raft.Input;
import io.aitta.raft.Input.Change;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Membership;
import io.aitta.raft.PeerMessage;
import io.aitta.raft.Term;
import io.aitta.storage.journal.BinlogCodec;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Snapshots from n1 to n2. A new replica always needs one, and n1 prefers one for a replica that lags. */
@Tag("slow")
class SnapshotTransferTest implements LiveNode.Setup {
    private static final int MIB = 1 << 20;
    private static final int VALUE = 256 << 10;
    private static final List<PartitionId> PARTITIONS =
            List.of(new PartitionId("p", 3, 0), new PartitionId("p", 3, 1), new PartitionId("p", 3, 2));

    @TempDir
    private Path dir;

    private final Assignments assignments = new Assignments();
    /**
     * One snapshot at a time, at 2 MiB per second. Each partition has 3 MiB, so its snapshot takes about 1.5 seconds.
     */
    private final SnapshotSettings settings = new SnapshotSettings(1, () -> 2 * MIB);

    private LiveNode n1;
    private LiveNode n2;

    /** The limits of n2, which fetches the snapshots. */
    private SnapshotLimits limits;

    @Override
    public SnapshotSettings snapshots() {
        return settings;
    }

    @BeforeEach
    void start() {
        PARTITIONS.forEach(partition -> assignments.found(partition, Statuses.N1));
        n1 = new LiveNode("n1", dir.resolve("n1"), assignments, null, this);
        n2 = new LiveNode("n2", dir.resolve("n2"), assignments, n1, this);
        limits = n2.wiring.tuning().snapshots();
        n1.await("n2", () -> n1.health.isReachable(Statuses.N2));
        n2.await("n1", () -> n2.health.isReachable(Statuses.N1));
        PARTITIONS.forEach(this::fill);
    }

    @AfterEach
    void stop() {
        n2.close();
        n1.close();
    }

    @Test
    void snapshotTransfersAlternateAndStayWithinTheBandwidth() {
        long begun = System.nanoTime();
        PARTITIONS.forEach(this::addLearner);
        var atOnce = new ArrayList<Long>();
        var fetched = new ArrayList<Long>();
        n2.await("all installed", () -> {
            var fetching = n2.replicas.all().stream()
                    .flatMap(replica -> replica.gauges().snapshotProgress().stream())
                    .toList();
            atOnce.add((long) fetching.size());
            fetching.forEach(snapshot -> fetched.add(snapshot.fetched()));
            return PARTITIONS.stream().allMatch(this::isInstalled);
        });
        long tookMillis = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - begun);
        // The very first chunk is sent without delay.
        assertThat(tookMillis).isGreaterThan(3 * 3 * 1000 / 2 - 500);
        assertThat(atOnce).contains(1L).doesNotContain(2L, 3L);
        assertThat(fetched).as("bytes on the way").anyMatch(bytes -> bytes > MIB);
        assertThat(n2.read(PARTITIONS.get(2), "k5", ReadLevel.EVENTUAL)).hasSize(VALUE);
    }

    @Test
    void aTransferResumesAfterItsConnectionsWereReset() {
        var p = PARTITIONS.get(0);
        var chunks = new CopyOnWriteArrayList<SnapshotResponse>();
        var resets = new AtomicInteger();
        n2.data.listen(new DataTransport.Listener() {
            @Override
            public void receive(NodeId from, DataMessage message) {
                if (message.getSnapshotResponse().hasChunk()) {
                    chunks.add(message.getSnapshotResponse());
                    if (chunks.size() == 4 || chunks.size() == 8) {
                        Resets.closeDataConnections(n2.data, from);
                    }
                }
            }

            @Override
            public void connectionLost(NodeId node) {
                resets.incrementAndGet();
            }
        });
        addLearner(p);
        n2.await("installed", () -> isInstalled(p));

        assertThat(resets).hasValueGreaterThanOrEqualTo(2);
        var first = chunks.get(0);
        assertThat(chunks.stream()
                        .filter(response -> response.getTransfer() == first.getTransfer())
                        .map(SnapshotResponse::getChunk))
                .as("the first transfer has reached its end")
                .anyMatch(SnapshotResponse.Chunk::getIsLast)
                .as("it has sent its first row once")
                .filteredOn(chunk -> chunk.getLastRow().equals(first.getChunk().getLastRow()))
                .hasSize(1);
        assertThat(ShellSnapshots.digestOf(n2.replicas.get(p).store()))
                .isEqualTo(ShellSnapshots.digestOf(n1.replicas.get(p).store()));
    }

    @Test
    void aSnapshotBringsTheRetainedEntriesForWatchers() {
        var p = PARTITIONS.get(0);
        addLearner(p);
        n2.await("the snapshot is installed", () -> isInstalled(p));

        var copy = n2.replicas.get(p);
        var keys = new ArrayList<String>();
        for (long after = 0; after < copy.appliedIndex(); ) {
            var page = copy.changes()
                    .changes(after, copy.store().applyState(), KeySpan.ALL, MIB)
                    .orElseThrow();
            page.entries()
                    .forEach(entry ->
                            keys.add(entry.changes().getChanges(0).getKey().toStringUtf8()));
            after = page.lookedAtTo();
        }
        assertThat(keys).isEqualTo(IntStream.range(0, 12).mapToObj(i -> "k" + i).toList());
    }

    @Test
    void theStoreHasTheMembershipEvenIfItNeverChanged() {
        var applyState = n1.replicas.get(PARTITIONS.get(0)).store().applyState();
        assertThat(BinlogCodec.decode(applyState.getMembership())).isEqualTo(Membership.ofVoters(Statuses.N1));
    }

    @Test
    void theProgressOfASnapshotTransferIsReported() {
        stopTransfersAfterTheirFirstChunk();
        addLearner(PARTITIONS.get(0));
        n2.await(
                "a part of it",
                () -> n2.agents
                        .status(
                                Statuses.N2,
                                NodeAgentClient.replicasOf(List.of(PARTITIONS.get(0)))
                                        .build(),
                                Duration.ofSeconds(5))
                        .toCompletableFuture()
                        .join()
                        .filter(node -> node.getReplicasMap().values().stream()
                                .anyMatch(replica -> replica.getReceivedBytes() >= VALUE / 2
                                        && replica.getReceivedBytes() < MIB
                                        // An estimate of the 3 MiB of rows.
                                        && replica.getSnapshotBytes() >= 2 * MIB))
                        .isPresent());
    }

    @Test
    void aCanceledFetchLeavesNoDataAndReleasesItsPermit() {
        var p = PARTITIONS.get(0);
        stopTransfersAfterTheirFirstChunk();
        addLearner(p);
        n2.await(
                "begun",
                () -> Optional.ofNullable(n2.replicas.get(p))
                        .flatMap(replica -> replica.gauges().snapshotProgress())
                        .isPresent());
        change(p, new Change.Remove(Statuses.N2), false);
        assignments.give(p, Statuses.N1);
        n2.review();
        n2.await(
                "removed",
                () -> n2.replicas.get(p) == null
                        && !n2.store.partitions().contains(p)
                        && !n2.journal.binlogs().persistenceIds().contains(ReplicaLog.persistenceId(n2.id, p)));

        resumeTransfers();
        addLearner(PARTITIONS.get(1));
        n2.await("installed", () -> isInstalled(PARTITIONS.get(1)));
        n2.await("a permit for another fetch", limits::beginFetch);
    }

    @Test
    void whileAReplicaWaitsForASnapshotAnotherNodeServesItsWatchers() {
        var p = PARTITIONS.get(0);
        addLearner(p);
        n1.write(p, "seen", new byte[1]);
        n2.await(
                "installed",
                () -> isInstalled(p) && n2.replicas.get(p).progress().getsNewEntries());
        // An entry that comes by the log shows that n1 regards the snapshot transfer as complete.
        n1.write(p, "seen", new byte[1]);
        n2.await("it follows", () -> isInstalled(p));
        var response = new CompletableFuture<ChangeAccess.Response>();
        changesOn(n2).changes(p, n2.replicas.get(p).appliedIndex(), KeySpan.ALL, 1, response::complete);

        n2.await("the only permit for a fetch is taken", limits::beginFetch);
        n1.replicas.get(p).decide(new Input.PeerUnreachable(Statuses.N2));
        fill(p);
        n1.replicas.get(p).decide(new Input.PeerReachable(Statuses.N2));
        assertThat(response).succeedsWithin(Duration.ofSeconds(20)).isInstanceOf(ChangeAccess.Response.Changed.class);
        assertThat(isInstalled(p)).isFalse();

        limits.endFetch();
        n2.await(
                "it gets entries again",
                () -> isInstalled(p) && n2.replicas.get(p).progress().getsNewEntries());
    }

    /** The primary repeats its offer, so one may arrive while the first snapshot is being installed. */
    @Test
    void aFetchIsCanceledWhenTheReplicaGetsEntriesAgain() {
        var p = PARTITIONS.get(0);
        addLearner(p);
        n2.await("installed", () -> isInstalled(p));
        n1.write(p, "by the log", new byte[1]);
        n2.await(
                "it follows",
                () -> isInstalled(p) && !n2.replicas.get(p).gauges().isReceivingSnapshot());
        stopTransfersAfterTheirFirstChunk();
        var replica = n2.replicas.get(p);
        var status = replica.status().orElseThrow();
        long lease = n1.wiring.tuning().replication().leaseNanos();
        var offer = new PeerMessage.SnapshotOffer(
                status.term(), System.nanoTime(), lease, status.lastIndex().next(), 0);
        // The offer is repeated, because the only permit for a fetch may not be free yet.
        n2.await("a second fetch", () -> {
            replica.decide(new Input.Receive(Statuses.N1, offer));
            return replica.gauges().isReceivingSnapshot();
        });

        n1.write(p, "by the log", new byte[2]);
        n2.await("called off", () -> !replica.gauges().isReceivingSnapshot());
        n2.await("a permit for another fetch", limits::beginFetch);
    }

    private ChangeAccess changesOn(LiveNode node) {
        return new ChangeTails(node.router, assignments, node.kit.system().executionContext(), node.resources.heap());
    }

    /** Uses up the bandwidth of the next minutes. */
    private void stopTransfersAfterTheirFirstChunk() {
        limits.fetching.nanosAfter(1 << 30, System.nanoTime());
    }

    private void resumeTransfers() {
        limits.fetching.nanosAfter(-(1 << 30), System.nanoTime());
    }

    /** Writes 3 MiB that do not compress, and then makes a snapshot cheaper than their entries. */
    private void fill(PartitionId partition) {
        n1.await("primary", () -> n1.isPrimary(partition));
        var random = new Random(partition.partition());
        for (int i = 0; i < 12; i++) {
            byte[] value = new byte[VALUE];
            random.nextBytes(value);
            n1.write(partition, "k" + i, value);
        }
        n1.store.flush();
        var applyState = n1.replicas.get(partition).store().applyState();
        var index = new LogIndex(applyState.getAppliedIndex());
        n1.replicas
                .get(partition)
                .decide(new Input.StoreFlushed(index, new Term(applyState.getAppliedTerm()), LogIndex.ZERO, index));
    }

    private void addLearner(PartitionId partition) {
        assignments.give(partition, Statuses.N1, Statuses.N2);
        n2.review();
        change(partition, new Change.AddLearner(Statuses.N2), true);
    }

    private void change(PartitionId partition, Change change, boolean isMemberThen) {
        n1.replicas.get(partition).actor().tell(new ReplicaLog.Decide(new Input.ChangeMembership(change)));
        n1.await(
                "the change",
                () -> n1.status(partition).orElseThrow().membership().contains(Statuses.N2) == isMemberThen);
    }

    private boolean isInstalled(PartitionId partition) {
        var replica = n2.replicas.get(partition);
        return replica != null
                && replica.appliedIndex() >= n1.replicas.get(partition).appliedIndex();
    }
}
