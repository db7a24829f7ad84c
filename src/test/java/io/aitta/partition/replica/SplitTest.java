package io.aitta.partition.replica;

import static io.aitta.partition.replica.Statuses.N3;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.PartitionId;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.raft.Input;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Term;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Primary;
import io.aitta.topology.TestSplits;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A partition with the primary n1 is split in four, and n3 misses that. Each node has its own view of the topology. */
@Tag("slow")
class SplitTest {
    private static final PartitionId ROOT = new PartitionId("p", 3, 0);
    private static final List<String> KEYS =
            IntStream.range(0, 40).mapToObj(i -> "key-" + i).toList();

    private final List<LiveNode> nodes = new ArrayList<>();
    private List<PartitionInfo> table = List.of(PartitionInfo.bootstrapped(ROOT, Statuses.ALL.voters()));
    private LiveNode n1;
    private LiveNode n2;
    private LiveNode n3;

    @BeforeEach
    void start(@TempDir Path dir) {
        n3 = node("n3", dir);
        n2 = node("n2", dir);
        n1 = node("n1", dir);
        nodes.forEach(one -> nodes.forEach(
                other -> one.await("it knows " + other.id, () -> one == other || one.health.isReachable(other.id))));
        announce(n1, n2, n3);
        n1.await("it is primary", () -> {
            nodes.stream()
                    .filter(node -> node.isPrimary(ROOT))
                    .forEach(node -> node.replicas.get(ROOT).decide(new Input.TransferPrimary(Optional.of(n1.id))));
            return n1.isPrimary(ROOT);
        });
        KEYS.forEach(key -> n1.write(ROOT, key, key.getBytes(StandardCharsets.UTF_8)));
        awaitAllKeysOn(n3);
        n1.replicas.get(ROOT).decide(new Input.PeerUnreachable(N3));
        table = TestSplits.halve(TestSplits.halve(TestSplits.halve(table, 0), 0), 1);
    }

    @AfterEach
    void stop() {
        nodes.forEach(LiveNode::close);
    }

    @Test
    void aReplicaCatchesUpByLogAndItsChildrenWaitUntilThen() {
        announce(n1, n2, n3);
        awaitAllKeysOn(n2);
        assertThat(n3.store.partitions()).containsExactly(ROOT);

        n1.replicas.get(ROOT).decide(new Input.PeerReachable(N3));

        awaitAllKeysOn(n3);
        assertThat(dataIdsOn(n3)).as("no snapshot was needed").isEqualTo(1);
    }

    @Test
    void aReplicaCatchesUpBySnapshotAndVotesInTheChildrenThatItHasMissed() {
        // The children never start on n2, so they need the vote of n3.
        announce(n1, n3);
        var root = n1.replicas.get(ROOT);
        n1.await("it has split", () -> root.slots().equals(table.get(0).slots()));
        n2.await("it has split", () -> n2.store.partitions().size() == 3);
        var applied = root.store().applyState();
        var index = new LogIndex(applied.getAppliedIndex());
        n1.store.flush();
        root.decide(new Input.StoreFlushed(index, new Term(applied.getAppliedTerm()), index, LogIndex.ZERO));

        root.decide(new Input.PeerReachable(N3));

        awaitAllKeysOn(n3);
        assertThat(dataIdsOn(n3)).as("snapshots").isGreaterThanOrEqualTo(3);

        table.forEach(partition -> viewOf(n2).gone.add(partition.id()));
        viewOf(n2).holders.clear();
        n2.review();
        n2.await(
                "dropping the table removes the children that never started",
                () -> n2.store.partitions().isEmpty());
    }

    @Test
    void aSurvivorFromBeforeTheSplitsRepeatsTheSplits() {
        splitAndReportPrimaries();
        for (var lost : List.of(n1, n2)) {
            lost.close();
            nodes.remove(lost);
            n3.await("it has lost " + lost.id, () -> !n3.health.isReachable(lost.id));
        }

        recoverRootOnN3();
        assertThat(n3.wiring.splits().mayStart(table.get(1).id()))
                .as("its majority may return")
                .isFalse();
        table = table.stream().map(partition -> partition.recovering(N3)).toList();
        announce(n3);

        awaitAllKeysOn(n3);
        KEYS.forEach(key -> n3.write(viewOf(n3).ownerOf(key), key, new byte[1]));
    }

    @Test
    void aRepeatedSplitDoesNotReplaceAChildThatIsAlive() {
        splitAndReportPrimaries();

        recoverRootOnN3();

        awaitAllKeysOn(n3);
        for (var child : table.subList(1, table.size())) {
            assertThat(n3.status(child.id()).orElseThrow().membership()).isEqualTo(Statuses.ALL);
        }
    }

    private void splitAndReportPrimaries() {
        announce(n1, n2);
        n1.await(
                "all have primaries",
                () -> table.stream().allMatch(one -> n1.isPrimary(one.id()) || n2.isPrimary(one.id())));
        table = table.stream()
                .map(one -> one.withPrimary(
                        new Primary(n1.status(one.id()).orElseThrow().term(), n1.id)))
                .toList();
        // Otherwise n2 could become primary, and send n3 the splits.
        n2.replicas.get(ROOT).decide(new Input.PeerUnreachable(N3));
    }

    private void recoverRootOnN3() {
        announce(n3);
        n3.replicas.get(ROOT).decide(new Input.Recover(Term.ZERO));
        n3.await(
                "it has split",
                () -> n3.replicas.get(ROOT).slots().equals(table.get(0).slots()));
    }

    private void awaitAllKeysOn(LiveNode node) {
        for (String key : KEYS) {
            node.await(
                    "its own replica has " + key,
                    () -> Optional.ofNullable(node.replicas.get(viewOf(node).ownerOf(key)))
                            .flatMap(replica -> replica.reads().read(FakeStore.gets(key), ReadLevel.EVENTUAL))
                            .filter(read -> read.outcomes()
                                    .get(0)
                                    .getValue()
                                    .getValue()
                                    .toStringUtf8()
                                    .equals(key))
                            .isPresent());
        }
    }

    private static long dataIdsOn(LiveNode node) {
        return node.replicas.all().stream()
                .map(replica -> replica.store().applyState().getDataId())
                .distinct()
                .count();
    }

    private void announce(LiveNode... to) {
        for (var node : to) {
            viewOf(node).show(table);
            node.review();
        }
    }

    private static Assignments viewOf(LiveNode node) {
        return (Assignments) node.wiring.placements();
    }

    private LiveNode node(String name, Path dir) {
        var node = new LiveNode(name, dir.resolve(name), new Assignments(), n3);
        nodes.add(node);
        return node;
    }
}
