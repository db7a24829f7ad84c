package io.aitta.redis.search.indexer;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.common.HeapPool;
import io.aitta.kv.MemoryState;
import io.aitta.kv.rows.IndexRows;
import io.aitta.kv.rows.IndexRows.Kind;
import io.aitta.proto.record.v1.Change;
import io.aitta.redis.search.indexer.SimulatedFiles.Document;
import io.aitta.redis.search.indexer.SimulatedFiles.MapDocuments;
import io.aitta.redis.search.schema.SchemaParser;
import java.util.HashMap;
import java.util.List;
import java.util.Random;

/**
 * Runs an {@link Indexer} under random writes, definitions, power cuts, corrupt files, trimmed binlogs, forced recoveries
 * and too little memory. Every search that is served must find exactly what a scan of its snapshot finds.
 */
final class IndexerSimulation {

    enum Bug {
        NONE,
        SERVES_BEFORE_FOLLOWING,
        CHECKPOINTS_UNCOMMITTED_WORK,
        IGNORES_FORCED_RECOVERY,
        IGNORES_RANGE_DELETIONS,
        IGNORES_EXPIRY_CHANGES,
        SKIPS_TRIMMED_ENTRIES,
        TRUSTS_CORRUPT_FILES,
        KEEPS_EXPIRED_FIELDS
    }

    private static final List<String> NAMES = List.of("i", "j", "k");
    private static final List<String> PREFIXES = List.of("", "PREFIX 1 a ", "PREFIX 3 b a1 a ", "PREFIX 1 b ");

    private final Random random;
    private final Bug bug;
    private final SimulatedLog log;
    private final SimulatedFiles files;
    private final HeapPool documentMemory;
    private final HeapPool pendingMemory;
    private final HeapPool definitionMemory = new HeapPool(1 << 20);

    private Indexer<MapDocuments> indexer;
    private long nanos;

    /** The replica's applied index, and the index to which a crash takes its store back. */
    private int applied;

    private int flushed;

    int served;

    IndexerSimulation(long seed, Bug bug) {
        this.bug = bug;
        random = new Random(seed);
        log = new SimulatedLog(random);
        log.skipsGaps = bug == Bug.SKIPS_TRIMMED_ENTRIES;
        files = new SimulatedFiles(random, bug);
        // The smallest pools are overdrawn by one open index, and by one pending key.
        boolean isTiny = seed % 8 >= 4;
        documentMemory = new HeapPool(seed % 2 == 0 ? (isTiny ? 52 : 150) : 1 << 20);
        pendingMemory = new HeapPool(seed % 4 < 2 ? (isTiny ? 60 : 300) : 1 << 20);
        indexer = newIndexer();
    }

    /** Most operations are quick, and a few use up the time of a step. */
    private long clock() {
        return nanos += random.nextInt(40) == 0 ? 300_000_000 : random.nextInt(300_000);
    }

    void run() {
        files.failureOdds = 150;
        for (int i = 0; i < 600; i++) {
            try {
                act();
            } catch (SimulatedFiles.PowerCut cut) {
                crash();
            }
        }
        files.failureOdds = 0;
        log.write("ft.create last SCHEMA f TAG");
        settle();

        indexer.close();
        assertThat(documentMemory.usedBytes() + pendingMemory.usedBytes() + definitionMemory.usedBytes())
                .as("memory after closing")
                .isZero();
        indexer = newIndexer();
        files.updates = 0;
        settle();
        assertThat(files.updates).as("keys indexed after a clean restart").isZero();
    }

    /** Without faults and writes, every index must become searchable, and the indexer idle. */
    private void settle() {
        applied = log.lastIndex();
        for (String name : List.of("i", "j", "k", "last")) {
            for (int steps = 0; !search(name); steps++) {
                assertThat(steps).as("steps until %s is served", name).isLessThan(2000);
            }
        }
        for (int steps = 0; indexer.step(log.viewAt(applied, true), List.of()) != Indexer.Next.NEVER; steps++) {
            nanos += 10_000_000_000L;
            assertThat(steps).as("steps until the indexer is idle").isLessThan(100);
        }
        assertThat(indexer.checkpointIndex()).isEqualTo(applied);
        assertThat(indexer.laggingKeys()).isEmpty();
    }

    private void act() {
        int dice = random.nextInt(1000);
        if (dice < 450) {
            write();
        } else if (dice < 550) {
            applied += random.nextInt(log.lastIndex() - applied + 1);
        } else if (dice < 700) {
            indexer.step(log.viewAt(applied, random.nextInt(10) > 0), List.of());
        } else if (dice < 880) {
            // A primary has applied all that is committed.
            applied = log.lastIndex();
            String name = pick(NAMES);
            for (int attempts = random.nextInt(20); attempts >= 0 && !search(name); attempts--) {
                log.passTime(1);
            }
        } else if (dice < 920) {
            nanos += Indexer.CHECKPOINT_NANOS;
        } else if (dice < 945) {
            flushed = applied;
            log.keptAfter = Math.max(log.keptAfter, Math.min(flushed, indexer.checkpointIndex()));
        } else if (dice < 965) {
            define();
        } else {
            injectFault();
        }
    }

    private void injectFault() {
        switch (random.nextInt(8)) {
            case 0 -> {
                // As after a snapshot: the entries that the indexer needs are gone.
                flushed = applied = log.lastIndex();
                log.keptAfter = applied;
            }
            case 1 -> {
                crash();
                files.corrupt();
            }
            case 2 -> {
                crash();
                log.recoverTo(flushed + random.nextInt(log.lastIndex() - flushed + 1));
            }
            case 3 -> indexer.suspect(ByteString.copyFromUtf8(pick(NAMES)));
            case 4 -> {
                indexer.close();
                crash();
            }
            default -> crash();
        }
    }

    private void crash() {
        indexer.discard();
        files.cutPower();
        applied = flushed;
        indexer = newIndexer();
    }

    private void define() {
        String name = pick(NAMES);
        log.write(
                switch (random.nextInt(12)) {
                    case 0 -> "ft.dropindex " + name;
                    case 1 -> "ft.dropindex " + name + " DD";
                    case 2 -> "ft.alter " + name + " SCHEMA ADD g TAG";
                    case 3 -> "flushdb";
                    default -> "ft.create " + name + " " + pick(PREFIXES) + "SCHEMA f TAG";
                });
    }

    private void write() {
        log.passTime(random.nextInt(20));
        String field = random.nextBoolean() ? "f" : "g";
        switch (random.nextInt(16)) {
            case 0 -> log.write("del " + key() + " " + key());
            case 1 -> log.write("set " + key() + " string");
            case 2 -> log.write("rename " + key() + " " + key());
            case 3, 4 -> log.write("pexpire " + key() + " " + (1 + random.nextInt(2000)));
            case 5 -> log.write("persist " + key());
            case 6 -> log.write("hpexpire " + key() + " " + (1 + random.nextInt(300)) + " FIELDS 1 " + field);
            case 7 -> log.write("hdel " + key() + " " + field);
            case 8 -> log.deleteRange("a" + random.nextInt(8), random.nextBoolean() ? "b" : "a9");
            default -> log.write("hset " + key() + " " + field + " v" + log.lastIndex());
        }
    }

    private String key() {
        return pick(List.of("a", "b", "c")) + random.nextInt(8);
    }

    private String pick(List<String> choices) {
        return choices.get(random.nextInt(choices.size()));
    }

    /** Runs one step with a search, checks its result, and returns whether it has got one. */
    private boolean search(String text) {
        var name = ByteString.copyFromUtf8(text);
        var view = log.viewAt(applied, true);
        var definition = IndexRows.get(view.rows(), Kind.INDEX.row(name));
        boolean[] isAnswered = {false};
        var next = indexer.step(view, List.of(new Demand<MapDocuments>() {
            @Override
            public ByteString name() {
                return name;
            }

            @Override
            public void onCurrent(Index<MapDocuments> index) {
                assertThat(definition).as("the definition of a served index").isPresent();
                var schema = SchemaParser.parse(definition.get().getArgumentsList());
                var expected = new HashMap<ByteString, Document>();
                ((MemoryState) view.rows())
                        .values().keySet().stream()
                                .filter(schema::covers)
                                .forEach(key -> SimulatedFiles.read(schema, key, view)
                                        .ifPresent(document -> expected.put(key, document)));
                assertThat(index.documents().visible)
                        .as("index %s at entry %d", text, view.index())
                        .isEqualTo(expected);
                isAnswered[0] = true;
                served++;
            }

            @Override
            public void onBehind(Index<MapDocuments> index) {}

            @Override
            public void onUnknown() {
                assertThat(definition).as("the definition of an unknown index").isEmpty();
                isAnswered[0] = true;
            }
        }));
        assertThat(isAnswered[0] || next == Indexer.Next.NOW)
                .as("a waiting search gets its next step at once")
                .isTrue();
        return isAnswered[0];
    }

    private Indexer<MapDocuments> newIndexer() {
        return new Indexer<>(files, documentMemory, pendingMemory, definitionMemory, this::clock) {
            @Override
            boolean hasFollowed(ReplicaView view) {
                return bug == Bug.SERVES_BEFORE_FOLLOWING || super.hasFollowed(view);
            }

            @Override
            long committedThrough() {
                return bug == Bug.CHECKPOINTS_UNCOMMITTED_WORK ? followed() : super.committedThrough();
            }

            @Override
            boolean isOfOtherHistory(Checkpoint known, ReplicaView view) {
                return bug != Bug.IGNORES_FORCED_RECOVERY && super.isOfOtherHistory(known, view);
            }

            @Override
            void note(long entry, Change change) {
                if (!(bug == Bug.IGNORES_RANGE_DELETIONS && change.getKind() == Change.Kind.RANGE_DELETED
                        || bug == Bug.IGNORES_EXPIRY_CHANGES && change.getKind() == Change.Kind.EXPIRY_CHANGED)) {
                    super.note(entry, change);
                }
            }
        };
    }
}
