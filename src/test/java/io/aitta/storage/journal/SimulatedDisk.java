package io.aitta.storage.journal;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigFactory;
import io.aitta.sim.VirtualTime;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.apache.pekko.actor.ActorRef;
import org.apache.pekko.dispatch.Futures;
import org.apache.pekko.persistence.AtomicWrite;
import org.apache.pekko.persistence.PersistentRepr;
import org.apache.pekko.persistence.SelectedSnapshot;
import org.apache.pekko.persistence.SnapshotMetadata;
import org.apache.pekko.persistence.SnapshotSelectionCriteria;
import org.apache.pekko.persistence.journal.japi.AsyncWriteJournal;
import org.apache.pekko.persistence.snapshot.japi.SnapshotStore;
import scala.concurrent.ExecutionContext;
import scala.concurrent.Future;
import scala.concurrent.Promise;
import scala.jdk.javaapi.CollectionConverters;

/**
 * Keeps a node's binlogs and checkpoints in memory, in virtual time. The simulated disk does one write after the other.
 * It may be slow, hang and fail. When its node is killed, writes in progress may be lost or kept. For use by one
 * thread.
 */
public final class SimulatedDisk {
    private static final String ID = "aitta-disk";
    private static final Config DEFAULTS = ConfigFactory.load();
    private static final long MICRO = 1_000;
    private static final long FORGOTTEN_NANOS = 100_000 * MICRO;
    /** Pekko creates the plugins from a Config. They find their disk here by the id in that Config. */
    private static final Map<String, SimulatedDisk> ALL = new ConcurrentHashMap<>();

    private static final AtomicLong LAST = new AtomicLong();

    private record Write(Runnable change, Promise<?> promise, Runnable succeed) {}

    private record Row(String persistenceId, long sequenceNumber, long writtenNanos) {}

    private final String id = "d" + LAST.incrementAndGet();
    private final VirtualTime time;
    private final Random random;
    private final boolean lies;
    private int extraPurgedRows;
    private final Map<String, TreeMap<Long, PersistentRepr>> rows = new HashMap<>();
    private final Map<String, Long> highest = new HashMap<>();
    private final Map<String, TreeMap<Long, SelectedSnapshot>> checkpoints = new HashMap<>();
    private final ArrayDeque<Write> inProgress = new ArrayDeque<>();
    private final ArrayDeque<Row> newest = new ArrayDeque<>();
    private long extraWriteNanos;
    private long freeAtNanos;
    private long progressNanos;
    private long hangsUntilNanos;
    private long failsUntilNanos;
    private int crashes;

    /** @param lies whether a crash loses the events of the last tenth of a second, although they were acknowledged */
    public SimulatedDisk(VirtualTime time, Random random, boolean lies) {
        this.lies = lies;
        this.time = time;
        this.random = random;
        ALL.put(id, this);
    }

    /** Configuration for an ActorSystem that keeps its events and snapshots here. */
    public Config config() {
        return plugin("aitta-journal-plugin", EventPlugin.class)
                .atPath("aitta.simulated-journal")
                .withFallback(
                        plugin("aitta-snapshot-plugin", CheckpointPlugin.class).atPath("aitta.simulated-checkpoints"));
    }

    /** @param common the settings that a node's own plugins have, such as those of the circuit breaker */
    private Config plugin(String common, Class<?> type) {
        return ConfigFactory.parseMap(Map.of("class", type.getName(), ID, id)).withFallback(DEFAULTS.getConfig(common));
    }

    /** From now on, each write takes this much longer. */
    public void slowDown(long nanos) {
        extraWriteNanos = nanos;
    }

    /** Completes no writes for this time, from now on. */
    public void hang(long nanos) {
        hangsUntilNanos = time.nanos() + nanos;
    }

    /** Returns for how long the disk has worked on its present write, in nanoseconds; 0 if it is idle. */
    public long busyNanos() {
        return inProgress.isEmpty() ? 0 : time.nanos() - progressNanos;
    }

    /** Lets all reads and writes fail for this time, from now on. */
    public void fail(long nanos) {
        failsUntilNanos = time.nanos() + nanos;
    }

    /**
     * Simulates a kill of the node. Of the writes in progress, a random number is done, in order, and the rest is lost.
     */
    public void crash() {
        boolean isWritten = true;
        for (var write : inProgress) {
            isWritten &= random.nextBoolean();
            if (isWritten) {
                write.change().run();
            }
        }
        inProgress.clear();
        crashes++;
        while (lies && !newest.isEmpty() && time.nanos() - newest.getLast().writtenNanos() < FORGOTTEN_NANOS) {
            var row = newest.removeLast();
            rowsOf(row.persistenceId()).remove(row.sequenceNumber());
            highest.put(row.persistenceId(), row.sequenceNumber() - 1);
        }
    }

    public void close() {
        ALL.remove(id);
    }

    private boolean fails() {
        return time.nanos() < failsUntilNanos;
    }

    private static JournalException failure() {
        return new JournalException("the disk fails, as the test wants it");
    }

    private <T> Future<T> write(T result, Runnable change) {
        Promise<T> promise = Futures.promise();
        freeAtNanos = Math.max(freeAtNanos, time.nanos()) + extraWriteNanos + (50 + random.nextInt(1_000)) * MICRO;
        int crashesNow = crashes;
        time.after(freeAtNanos - time.nanos(), () -> endFirst(crashesNow));
        progressNanos = inProgress.isEmpty() ? time.nanos() : progressNanos;
        inProgress.add(new Write(change, promise, () -> promise.success(result)));
        return promise.future();
    }

    private CompletionStage<Void> remove(Runnable change) {
        var removed = new CompletableFuture<Void>();
        write(null, change)
                .onComplete(
                        result ->
                                result.isSuccess() ? removed.complete(null) : removed.completeExceptionally(failure()),
                        ExecutionContext.fromExecutor(Runnable::run));
        return removed;
    }

    private void endFirst(int crashesThen) {
        if (crashes != crashesThen) {
            return;
        }
        if (time.nanos() < hangsUntilNanos) {
            time.after(hangsUntilNanos - time.nanos(), () -> endFirst(crashesThen));
            return;
        }
        var write = inProgress.remove();
        progressNanos = time.nanos();
        if (!fails()) {
            write.change().run();
            write.succeed().run();
        } else {
            // After a failed fsync, it is unknown whether the data is on the disk.
            if (random.nextBoolean()) {
                write.change().run();
            }
            write.promise().failure(failure());
        }
    }

    private <T> CompletionStage<T> read(Supplier<T> reading) {
        var result = new CompletableFuture<T>();
        time.after((20 + random.nextInt(2_000)) * MICRO, () -> {
            if (fails()) {
                result.completeExceptionally(failure());
            } else {
                result.complete(reading.get());
            }
        });
        return result;
    }

    private static <T> Future<T> future(CompletionStage<T> stage) {
        Promise<T> promise = Futures.promise();
        stage.whenComplete((result, failure) -> {
            if (failure == null) {
                promise.success(result);
            } else {
                promise.failure(failure);
            }
        });
        return promise.future();
    }

    private TreeMap<Long, PersistentRepr> rowsOf(String persistenceId) {
        return rows.computeIfAbsent(persistenceId, none -> new TreeMap<>());
    }

    private TreeMap<Long, SelectedSnapshot> checkpointsOf(String persistenceId) {
        return checkpoints.computeIfAbsent(persistenceId, none -> new TreeMap<>());
    }

    private void insert(List<PersistentRepr> events) {
        for (var event : events) {
            var own = event.update(
                    event.sequenceNr(), event.persistenceId(), false, ActorRef.noSender(), event.writerUuid());
            if (rowsOf(event.persistenceId()).put(event.sequenceNr(), own) != null) {
                throw new AssertionError(
                        "row " + event.sequenceNr() + " of " + event.persistenceId() + " is written twice");
            }
            highest.put(event.persistenceId(), event.sequenceNr());
            newest.add(new Row(event.persistenceId(), event.sequenceNr(), time.nanos()));
        }
    }

    /** Returns access to the binlogs on this disk without their actors. */
    public Binlogs binlogs() {
        return new Binlogs(null) {
            @Override
            public Set<String> persistenceIds() {
                return Set.copyOf(highest.keySet());
            }

            @Override
            public Plugins pluginsOf(String persistenceId) {
                return new Plugins("aitta.simulated-journal", "aitta.simulated-checkpoints");
            }

            @Override
            public CompletionStage<List<EventRow>> read(String persistenceId, long from, long to, long maxBytes) {
                return SimulatedDisk.this.read(() -> {
                    var found = new ArrayList<EventRow>();
                    long bytes = 0;
                    for (var row :
                            rowsOf(persistenceId).subMap(from, true, to, true).values()) {
                        byte[] payload = (byte[]) row.payload();
                        bytes += payload.length;
                        if (!found.isEmpty() && bytes > maxBytes) {
                            break;
                        }
                        found.add(Rig.row(row.sequenceNr(), payload));
                    }
                    return found;
                });
            }

            @Override
            public CompletionStage<Void> purge(String persistenceId, long toSequence) {
                return remove(() -> {
                    var all = rowsOf(persistenceId);
                    long to = Math.min(toSequence + extraPurgedRows, highest.getOrDefault(persistenceId, 0L) - 1);
                    var old = all.headMap(to, true);
                    old.clear();
                    var kept = checkpointsOf(persistenceId);
                    if (!kept.isEmpty()) {
                        kept.headMap(kept.lastKey()).clear();
                    }
                });
            }

            @Override
            public CompletionStage<Void> drop(String persistenceId) {
                return remove(() -> {
                    rows.remove(persistenceId);
                    highest.remove(persistenceId);
                    checkpoints.remove(persistenceId);
                });
            }
        };
    }

    /** Plants a bug: each purge also removes the oldest row that it should keep. */
    public void purgeOneRowTooMany() {
        extraPurgedRows = 1;
    }

    /** The plugin for events. */
    public static final class EventPlugin extends AsyncWriteJournal {
        private final SimulatedDisk disk;

        public EventPlugin(Config config) {
            disk = ALL.get(config.getString(ID));
        }

        @Override
        public Future<Iterable<Optional<Exception>>> doAsyncWriteMessages(Iterable<AtomicWrite> messages) {
            var events = new ArrayList<PersistentRepr>();
            var results = new ArrayList<Optional<Exception>>();
            for (var message : messages) {
                events.addAll(CollectionConverters.asJava(message.payload()));
                results.add(Optional.empty());
            }
            return disk.write(results, () -> disk.insert(events));
        }

        @Override
        public Future<Void> doAsyncDeleteMessagesTo(String persistenceId, long toSequenceNr) {
            return disk.write(
                    null,
                    () -> disk.rowsOf(persistenceId).headMap(toSequenceNr, true).clear());
        }

        @Override
        public Future<Void> doAsyncReplayMessages(
                String persistenceId, long from, long to, long max, Consumer<PersistentRepr> replay) {
            return future(disk.read(() -> {
                disk.rowsOf(persistenceId).subMap(from, true, Math.max(from, to), true).values().stream()
                        .limit(max)
                        .forEach(replay);
                return null;
            }));
        }

        @Override
        public Future<Long> doAsyncReadHighestSequenceNr(String persistenceId, long from) {
            return future(disk.read(() -> disk.highest.getOrDefault(persistenceId, 0L)));
        }
    }

    /** The plugin for checkpoints. */
    public static final class CheckpointPlugin extends SnapshotStore {
        private final SimulatedDisk disk;

        public CheckpointPlugin(Config config) {
            disk = ALL.get(config.getString(ID));
        }

        @Override
        public Future<Optional<SelectedSnapshot>> doLoadAsync(
                String persistenceId, SnapshotSelectionCriteria criteria) {
            return future(disk.read(
                    () -> Optional.ofNullable(disk.checkpointsOf(persistenceId).floorEntry(criteria.maxSequenceNr()))
                            .map(Map.Entry::getValue)));
        }

        @Override
        public Future<Void> doSaveAsync(SnapshotMetadata metadata, Object snapshot) {
            return disk.write(
                    null,
                    () -> disk.checkpointsOf(metadata.persistenceId())
                            .put(metadata.sequenceNr(), SelectedSnapshot.create(metadata, snapshot)));
        }

        @Override
        public Future<Void> doDeleteAsync(SnapshotMetadata metadata) {
            return disk.write(
                    null, () -> disk.checkpointsOf(metadata.persistenceId()).remove(metadata.sequenceNr()));
        }

        @Override
        public Future<Void> doDeleteAsync(String persistenceId, SnapshotSelectionCriteria criteria) {
            return disk.write(
                    null,
                    () -> disk.checkpointsOf(persistenceId)
                            .headMap(criteria.maxSequenceNr(), true)
                            .clear());
        }
    }
}
