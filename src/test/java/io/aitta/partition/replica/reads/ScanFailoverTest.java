package io.aitta.partition.replica.reads;

import static io.aitta.partition.replica.Statuses.N1;
import static io.aitta.partition.replica.Statuses.N2;
import static io.aitta.partition.replica.Statuses.N3;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.kv.rows.EffectsCodec;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.Selection;
import io.aitta.partition.replica.LiveGroup;
import io.aitta.partition.replica.LiveNode;
import io.aitta.partition.replica.ReplicaLog;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.ScanQuery;
import io.aitta.partition.replica.requests.ScanReply;
import io.aitta.proto.record.v1.Effects;
import io.aitta.raft.Input;
import io.aitta.storage.journal.StalledDisk;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Every node can scan a partition whose primary has failed, although the topology still names that primary. */
@Timeout(120)
@Tag("slow")
class ScanFailoverTest extends LiveGroup {
    private LiveNode old;

    @BeforeEach
    void startThreeReplicasAndANodeWithoutOne() {
        start(N1, N2, N3);
        old = primary().orElseThrow();
        old.write(P, "k", new byte[3]);
        assignments.primaries.put(P, old.id);
        var outsider = node("n4", dir.resolve("n4"));
        for (var other : nodes.subList(0, 3)) {
            outsider.await("it knows " + other.id, () -> outsider.health.isReachable(other.id));
            other.await("it has the key", () -> other.read(P, "k", ReadLevel.EVENTUAL) != null);
        }
    }

    @Test
    void scansSucceedOnAllNodesAfterThePrimarysBinlogHasFailed() {
        old.journal.close();
        old.replicas.get(P).decide(new Input.Propose(EffectsCodec.encode(Effects.newBuilder())));
        awaitTakeOver();
        nodes.forEach(ScanFailoverTest::assertScans);
    }

    @Test
    @SuppressWarnings("try")
    void scansSucceedOnAllNodesWhileTheFormerPrimarysJournalHangs() {
        try (var disk = new StalledDisk(old.journal, ReplicaLog.persistenceId(old.id, P))) {
            awaitTakeOver();
            nodes.forEach(ScanFailoverTest::assertScans);
        }
    }

    private void awaitTakeOver() {
        old.await("another node is primary", () -> nodes.stream().anyMatch(node -> node != old && node.isPrimary(P)));
    }

    private static void assertScans(LiveNode node) {
        var all = ScanQuery.of(Selection.of(KeySpan.ALL).inKeyOrder(), ScanQuery.Content.VALUES, 10, 1_000);
        for (var level : List.of(ReadLevel.STRONG, ReadLevel.EVENTUAL, new ReadLevel.Session(1))) {
            var response = node.router.scan(P, all, level, System.nanoTime() + TimeUnit.SECONDS.toNanos(20));
            assertThat(response.toCompletableFuture().join())
                    .as("%s at %s", level, node.id)
                    .isInstanceOfSatisfying(
                            ScanReply.Page.class,
                            page -> assertThat(page.rows().rows()).hasSize(1));
        }
    }
}
