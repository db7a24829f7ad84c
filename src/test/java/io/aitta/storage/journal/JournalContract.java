package io.aitta.storage.journal;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigFactory;
import java.sql.Connection;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.stream.IntStream;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.actor.testkit.typed.javadsl.TestProbe;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.javadsl.Adapter;
import org.apache.pekko.persistence.Persistence;
import org.apache.pekko.persistence.SnapshotProtocol;
import org.apache.pekko.persistence.SnapshotSelectionCriteria;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** The tests that every database under the journal must pass. */
abstract class JournalContract {
    private Journal journal;
    private ActorTestKit kit;

    /** Returns the journal's configuration, which leads to the same database each time. */
    abstract Config config();

    @BeforeEach
    void start() {
        journal = Rig.open(config());
        kit = ActorTestKit.create("journal", journal.overrides().withFallback(config()));
    }

    @AfterEach
    void end() throws Exception {
        stop();
        removeAll();
    }

    /** Removes all data before the next test. The journal is already closed. */
    abstract void removeAll() throws Exception;

    private void stop() {
        kit.shutdownTestKit();
        journal.close();
    }

    private void restart() {
        stop();
        start();
    }

    private long add(String id, int events, int bytes) {
        TestProbe<Long> probe = kit.createTestProbe();
        ActorRef<Counter.Command> counter = kit.spawn(Counter.of(journal, id));
        counter.tell(new Counter.Add(events, bytes, probe.ref()));
        long response = probe.receiveMessage(java.time.Duration.ofSeconds(20));
        counter.tell(new Counter.Stop());
        probe.expectTerminated(counter, java.time.Duration.ofSeconds(20));
        return response;
    }

    private List<Long> sequenceNumbers(String id, long from, long to, long bytes) {
        return Rig.await(journal.binlogs().read(id, from, to, bytes)).stream()
                .map(EventRow::sequenceNumber)
                .toList();
    }

    @Test
    void eventsAndSnapshotsSurviveARestart() {
        assertThat(add("a", 3, 100)).isEqualTo(3);
        assertThat(add("b", 12, 100)).isEqualTo(12);
        restart();
        assertThat(add("a", 1, 0)).isEqualTo(4);
        assertThat(add("b", 1, 0)).isEqualTo(13);
        assertThat(journal.binlogs().persistenceIds()).contains("a", "b");
    }

    @Test
    void theReaderGivesAPartOfABinlogInOrderAndStopsAtItsLimit() {
        add("a", 9, 1000);
        assertThat(sequenceNumbers("a", 3, 6, 1 << 20)).containsExactly(3L, 4L, 5L, 6L);
        assertThat(sequenceNumbers("a", 1, 100, 2_500)).containsExactly(1L, 2L);
        assertThat(sequenceNumbers("a", 4, 100, 10)).as("always at least one").containsExactly(4L);
        assertThat(sequenceNumbers("nobody", 1, 100, 10)).isEmpty();
        byte[] event = Rig.await(journal.binlogs().read("a", 1, 1, 10)).get(0).payload();
        assertThat(event).hasSize(1000);
    }

    @Test
    void aPurgedBinlogKeepsItsPositionAfterARestart() {
        add("a", 600, 10);
        add("b", 5, 10);
        Rig.await(journal.binlogs().purge("a", 590));
        assertThat(sequenceNumbers("a", 1, 1000, 1 << 20)).first().isEqualTo(591L);
        assertThat(Rig.rows(journal, "a")).hasSize(10).allMatch(row -> row.payload().length == 10);
        assertThat(Rig.rows(journal, "b")).hasSize(5);
        restart();
        assertThat(add("a", 1, 10)).as("state from the snapshot").isEqualTo(601);
    }

    @Test
    void purgeKeepsTheNewestRowAndTheNewestSnapshot() {
        add("a", 25, 10);
        add("a", 15, 10);
        Rig.await(journal.binlogs().purge("a", Long.MAX_VALUE));
        assertThat(sequenceNumbers("a", 1, 1000, 1 << 20)).containsExactly(40L);
        assertThat(snapshots("a")).containsExactly(40L);
        Rig.await(journal.binlogs().purge("a", Long.MAX_VALUE));
        Rig.await(journal.binlogs().purge("nobody", 7));
        assertThat(sequenceNumbers("a", 1, 1000, 1 << 20)).containsExactly(40L);
        assertThat(journal.binlogs().persistenceIds()).containsExactly("a");
    }

    /** The sequence numbers of all snapshots, the newest first. */
    private List<Long> snapshots(String id) {
        var store = Persistence.get(kit.system())
                .snapshotStoreFor(journal.binlogs().pluginsOf(id).snapshotStore(), ConfigFactory.empty());
        var probe = kit.<SnapshotProtocol.LoadSnapshotResult>createTestProbe();
        var found = new ArrayList<Long>();
        while (true) {
            long max = found.isEmpty() ? Long.MAX_VALUE : found.get(found.size() - 1) - 1;
            store.tell(
                    new SnapshotProtocol.LoadSnapshot(id, SnapshotSelectionCriteria.latest(), max),
                    Adapter.toClassic(probe.ref()));
            var next = probe.receiveMessage(java.time.Duration.ofSeconds(20)).snapshot();
            if (next.isEmpty()) {
                return found;
            }
            found.add(next.get().metadata().sequenceNr());
        }
    }

    /** Blocks all writes and removals until it is closed. */
    private AutoCloseable stall() {
        return journal.of("a") instanceof SqlJournal sql ? sql.createConnection() : new StalledDisk(journal, "a");
    }

    @Test
    @SuppressWarnings("try")
    void aDropAlsoRemovesTheLastWriteOfTheStoppedActor() throws Exception {
        CompletionStage<Void> written;
        CompletionStage<Void> dropped;
        try (var stalled = stall()) {
            // In SQL, the write of "a" then waits in the plugin for the transaction of "b".
            Rig.write(journal, "b", 1, new byte[10]);
            kit.createTestProbe().expectNoMessage(java.time.Duration.ofMillis(100));
            written = Rig.write(journal, "a", 1, new byte[10]);
            dropped = journal.binlogs().drop("a");
        }
        Rig.await(written);
        Rig.await(dropped);
        assertThat(Rig.rows(journal, "a")).isEmpty();
    }

    @Test
    @SuppressWarnings("try")
    void anActorThatStartsDuringTheLastWriteOfItsPredecessorWaitsForIt() throws Exception {
        add("a", 1, 10);
        TestProbe<Long> probe = kit.createTestProbe();
        ActorRef<Counter.Command> killed = kit.spawn(Counter.of(journal, "a"));
        killed.tell(new Counter.Get(probe.ref()));
        probe.expectMessage(java.time.Duration.ofSeconds(20), 1L);
        try (var stalled = stall()) {
            killed.tell(new Counter.Add(1, 10, probe.ref()));
            probe.awaitAssert(() -> assertThat(journal.queuedBytes()).isPositive());
            kit.stop(killed);
            kit.spawn(Counter.of(journal, "a")).tell(new Counter.Get(probe.ref()));
            probe.expectNoMessage();
        }
        assertThat(probe.receiveMessage(java.time.Duration.ofSeconds(20))).isEqualTo(2);
    }

    @Test
    void aDroppedReplicaLeavesNoTrace() {
        add("a", 300, 10);
        add("b", 2, 10);
        Rig.await(journal.binlogs().drop("a"));
        assertThat(Rig.rows(journal, "a")).isEmpty();
        assertThat(snapshots("a")).isEmpty();
        assertThat(journal.binlogs().persistenceIds()).contains("b").doesNotContain("a");
        assertThat(add("a", 1, 10)).isEqualTo(1);
        restart();
        assertThat(add("a", 1, 10)).isEqualTo(2);
        assertThat(add("b", 1, 10)).isEqualTo(3);
    }

    @Test
    void aRowOfSeveralMegabytesFits() {
        add("a", 1, 5 << 20);
        assertThat(Rig.rows(journal, "a"))
                .extracting(row -> row.payload().length)
                .containsExactly(5 << 20);
        assertThat(journal.whyClosed()).isEmpty();
        assertThat(add("a", 1, 10)).isEqualTo(2);
    }

    @Test
    void aRowIsNeverOverwritten() {
        Rig.await(Rig.write(journal, "a", 1, new byte[10]));
        assertThatThrownBy(() -> Rig.await(Rig.write(journal, "a", 1, new byte[20])))
                .isNotNull();
        assertThat(journal.whyClosed()).isEmpty();
        assertThat(Rig.rows(journal, "a"))
                .extracting(row -> row.payload().length)
                .containsExactly(10);
    }

    /** Each replica always has one write in progress, and purges all but its newest row after every five. */
    @Test
    void purgingKeepsUpWithWriting() throws Exception {
        var ids = IntStream.range(0, 16).mapToObj(i -> "r" + i).toList();
        var payload = new byte[100_000];
        ids.stream().map(id -> writeAndPurge(id, 1, 60, payload)).toList().forEach(Rig::await);
        try (var stalled = stall()) {
            for (var id : ids) {
                var left = stalled instanceof Connection sql
                        ? SqlTables.events(sql, id, 0, Long.MAX_VALUE, Long.MAX_VALUE)
                        : Rig.rows(journal, id);
                assertThat(left.size()).as("rows left of 60").isLessThanOrEqualTo(20);
            }
        }
    }

    @Test
    @SuppressWarnings("try")
    void aPurgeThatStillWaitsLeavesTheNextReplicaOfThePartitionAlone() throws Exception {
        var binlogs = journal.binlogs();
        var others = IntStream.range(0, 30).mapToObj(i -> "r" + i).toList();
        for (int row = 1; row <= 10; row++) {
            for (var id : others) {
                Rig.write(journal, id, row, new byte[10]);
            }
            Rig.await(Rig.write(journal, "a", row, new byte[10]));
        }
        CompletionStage<Void> waiting;
        CompletionStage<Void> begunAnew;
        try (var stalled = stall()) {
            others.forEach(id -> binlogs.purge(id, 5));
            waiting = binlogs.purge("a", 5);
            begunAnew = Rig.write(journal, "r0", 11, new byte[10])
                    .thenCompose(written -> {
                        binlogs.purge("a", 8);
                        return binlogs.drop("a");
                    })
                    .thenCompose(dropped -> Rig.write(journal, "a", 1, new byte[1]));
        }
        Rig.await(begunAnew);
        Rig.await(waiting);
        assertThat(sequenceNumbers("a", 1, 1000, 1 << 20)).containsExactly(1L);
    }

    private CompletionStage<Void> writeAndPurge(String id, long row, long last, byte[] payload) {
        return Rig.write(journal, id, row, payload).thenCompose(written -> {
            if (row % 5 == 0) {
                journal.binlogs().purge(id, row - 1);
            }
            return row == last ? CompletableFuture.completedFuture(null) : writeAndPurge(id, row + 1, last, payload);
        });
    }
}
