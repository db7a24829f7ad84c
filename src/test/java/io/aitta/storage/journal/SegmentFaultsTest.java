package io.aitta.storage.journal;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Seeds;
import io.aitta.Simulator;
import io.aitta.common.round.RoundExecutor;
import io.aitta.platform.metrics.JournalMetrics;
import io.aitta.storage.rocksdb.Corruption;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.stream.LongStream;
import org.apache.pekko.persistence.SnapshotSelectionCriteria;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Compares segment files with a model, under random changes, failing writes and fsyncs, kills and power cuts
 * ({@link FaultyDisk}). Segments are tiny, so faults also hit rolling, index files, cleaning, repair and recovery. What was
 * acknowledged or read must stay, a change that has failed is there completely or not at all, nothing deleted comes
 * back, and no crash is mistaken for corruption.
 */
class SegmentFaultsTest {
    private static final List<String> IDS = List.of("a", "b", "c", "d", "e");

    @TempDir
    Path directory;

    private final RoundExecutor replicaThreads = new RoundExecutor(2, 0, Executors.defaultThreadFactory());

    @AfterEach
    void stop() {
        replicaThreads.shutdown();
    }

    /** The hash of each payload, by its sequence number. */
    private record Binlog(TreeMap<Long, Integer> events, TreeMap<Long, Integer> snapshots, long highest) {
        static Binlog empty() {
            return new Binlog(new TreeMap<>(), new TreeMap<>(), 0);
        }

        Binlog copy(long newHighest) {
            return new Binlog(new TreeMap<>(events), new TreeMap<>(snapshots), newHighest);
        }
    }

    @Test
    void theLogAgreesWithItsModel() throws IOException {
        new Run(0).run(15);
    }

    @Test
    @Tag("slow")
    @Simulator(minSeeds = 2)
    void theLogAgreesWithItsModelForManySeeds() {
        Seeds.each(seed -> new Run(seed).run(60));
    }

    private final class Run {
        final long seed;
        final Random random;
        final FaultyDisk disk;
        final JournalSettings settings;
        final Corruption corruption = new Corruption();
        final Map<String, Binlog> model = new HashMap<>();
        /** The state after a change whose outcome is unknown. */
        final Map<String, Binlog> possible = new HashMap<>();

        SegmentJournal journal;

        Run(long seed) {
            this.seed = seed;
            random = new Random(seed);
            disk = new FaultyDisk(new Random(~seed));
            // With the smaller segments, most of them have index files.
            settings = Rig.settings(
                    directory.resolve("seed-" + seed),
                    "segment-size = " + (seed % 2 == 0 ? 4 : 16) + " KiB, compact-above = 1, reopen-delay = 1ms");
            IDS.forEach(id -> model.put(id, Binlog.empty()));
        }

        void run(int processes) throws IOException {
            for (int process = 0; process < processes; process++) {
                if (random.nextInt(5) == 0) {
                    disk.failAt(1 + random.nextInt(12), true);
                }
                try {
                    journal = new SegmentJournal(disk, settings, JournalMetrics.none(), corruption);
                    workUntilKilled();
                } catch (JournalException e) {
                    assertThat(e)
                            .as("seed %d", seed)
                            .hasMessageMatching(".*cannot be opened.*(Input/output error|dead)");
                }
                disk.restart(random.nextBoolean());
            }
            assertThat(corruption.isFound()).isFalse();
        }

        void workUntilKilled() throws IOException {
            verify();
            boolean isKilled = false;
            while (!isKilled) {
                isKilled = random.nextBoolean();
                disk.failAt(1 + random.nextInt(random.nextBoolean() ? 5 : 150), isKilled);
                for (int i = 0; i < 100 && change(); i++) {
                    // If the fault hits the cleaner, the journal may recover before any change fails.
                }
                isKilled = isKilled || !isRepaired();
                if (!isKilled) {
                    verify();
                }
            }
            disk.kill();
            try {
                journal.close();
            } catch (JournalException e) {
                assertThat(e).hasMessageContaining("the process is dead");
            }
        }

        /** Waits for the journal to recover by itself. The disk may have died before, by a fault meant for the start. */
        boolean isRepaired() {
            long until = System.nanoTime() + TimeUnit.SECONDS.toNanos(20);
            while (journal.status().failure().isPresent()) {
                if (journal.status().failure().orElse("").contains("dead")) {
                    return false;
                }
                assertThat(System.nanoTime()).as("seed %d", seed).isLessThan(until);
                Thread.yield();
            }
            return true;
        }

        /** Changes some binlogs at the same time. The later ids are chosen rarely, so that they pin old segments. */
        boolean change() {
            var changes = new HashMap<String, CompletableFuture<Void>>();
            for (int i = 0; i < IDS.size(); i++) {
                if (random.nextInt(1 + i * i * i) == 0) {
                    String id = IDS.get(i);
                    // A replica's thread commits its change itself, and so competes with the writer's thread.
                    changes.put(
                            id,
                            random.nextBoolean()
                                    ? change(id)
                                    : Rig.await(CompletableFuture.supplyAsync(() -> change(id), replicaThreads)));
                }
            }
            changes.forEach((id, change) -> {
                if (Rig.await(change.handle((done, failure) -> failure == null))) {
                    model.put(id, possible.remove(id));
                }
            });
            return possible.isEmpty();
        }

        CompletableFuture<Void> change(String id) {
            var before = model.get(id);
            int kind = random.nextInt(40);
            int events = kind < 28 ? 1 + random.nextInt(3) : 0;
            var after = kind == 39 ? Binlog.empty() : before.copy(before.highest() + events);
            possible.put(id, after);
            long to = before.highest() + 1 - random.nextInt(12);
            if (events > 0) {
                var rows = LongStream.rangeClosed(before.highest() + 1, after.highest())
                        .mapToObj(number -> row(number, after.events()))
                        .toList();
                return journal.append(id, rows);
            } else if (kind < 32) {
                return journal.saveSnapshot(id, row(before.highest(), after.snapshots()));
            } else if (kind < 37) {
                after.events().headMap(Math.min(to, before.highest() - 1), true).clear();
                while (after.snapshots().size() > 1) {
                    after.snapshots().pollFirstEntry();
                }
                return journal.purge(id, to);
            } else if (kind < 39) {
                after.events().headMap(to, true).clear();
                return journal.deleteEvents(id, to);
            }
            return journal.drop(id);
        }

        EventRow row(long number, Map<Long, Integer> hashes) {
            var payload = new byte[random.nextInt(10) == 0 ? random.nextInt(6_000) : random.nextInt(300)];
            random.nextBytes(payload);
            hashes.put(number, Arrays.hashCode(payload));
            return Rig.row(number, payload);
        }

        void verify() throws IOException {
            var log = journal.reader();
            for (String id : IDS) {
                var found = Binlog.empty().copy(log.index().highest(id));
                for (var row : log.events(id, 0, Long.MAX_VALUE, Long.MAX_VALUE)) {
                    found.events().put(row.sequenceNumber(), Arrays.hashCode(row.payload()));
                }
                for (var snapshot : log.index().snapshots(id, SnapshotSelectionCriteria.latest())) {
                    var row = log.records()
                            .snapshot(id, SnapshotSelectionCriteria.create(snapshot.sequenceNumber(), Long.MAX_VALUE));
                    found.snapshots()
                            .put(
                                    snapshot.sequenceNumber(),
                                    Arrays.hashCode(row.orElseThrow().payload()));
                }
                var allowed = new ArrayList<>(List.of(model.get(id), possible.getOrDefault(id, model.get(id))));
                assertThat(found).as("seed %d, binlog %s", seed, id).isIn(allowed);
                assertThat(log.persistenceIds().contains(id)).isEqualTo(!found.equals(Binlog.empty()));
                model.put(id, found);
            }
            possible.clear();
        }
    }
}
