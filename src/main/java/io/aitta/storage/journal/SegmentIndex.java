package io.aitta.storage.journal;

import io.aitta.common.Invariant;
import io.aitta.storage.journal.SegmentIndexFile.Contents;
import io.aitta.storage.journal.SegmentIndexFile.EventRun;
import io.aitta.storage.journal.SegmentIndexFile.OtherRecord;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.apache.pekko.persistence.SnapshotSelectionCriteria;
import org.jspecify.annotations.Nullable;

/**
 * Finds the live records of a {@link SegmentLog}. The events of a binlog are kept as <em>runs</em> of consecutive
 * events, each within one segment. The {@link Location} of each event is in the heap only for the newest segments, and
 * then moves to the segment's {@link SegmentIndexFile}. Recovery and the writer both change the index by {@link #apply}
 * and {@link #load}, so a restart arrives at the same state. A record that is written again replaces its older copy.
 *
 * <p>One thread changes the index; any thread may read it.
 */
final class SegmentIndex {
    /** The approximate heap that a run takes without its locations. */
    static final int RUN_HEAP_BYTES = 48;

    /** The maximum number of events in a slice for a reader. */
    private static final int MAX_SLICE_EVENTS = 4096;

    record Snapshot(long sequenceNumber, long writtenAtMillis, long location) {}

    /**
     * Consecutive events of a binlog in one segment, as a lookup returns them: {@code count} events from the sequence
     * number {@code first} on.
     *
     * @param position the position of the first event among the locations in the segment's index file
     * @param locations the events' locations; null if they must be read from that file
     */
    record Slice(int slot, long first, int count, int position, long @Nullable [] locations) {}

    /** Counts the live bytes of each segment. */
    interface LiveBytes {
        void add(int slot, int change);
    }

    /** Consecutive live events of a binlog in one segment, in the order of their offsets. */
    private static final class Run {
        final int slot;
        long first;
        int count;
        int bytes;
        /**
         * The position of the first event's location: in {@link #locations}, or in the segment's index file if
         * {@code locations} is null.
         */
        int position;

        long @Nullable [] locations;

        Run(int slot, long first, int count, int position, long @Nullable [] locations) {
            this.slot = slot;
            this.first = first;
            this.count = count;
            this.position = position;
            this.locations = locations;
        }

        /** The sequence number after the last event. */
        long end() {
            return first + count;
        }

        void add(long location) {
            if (locations == null) {
                throw Invariant.broken("a segment with an index file gets another event");
            }
            if (position + count == locations.length) {
                locations = Arrays.copyOf(locations, 2 * locations.length);
            }
            locations[position + count++] = location;
            bytes += Location.length(location);
        }

        /**
         * Removes the first events of the run, and returns their size in bytes. If the locations are not in the heap,
         * the size is an estimate, but the estimates add up to the run's size once all its events are removed.
         */
        int removeFirst(int events) {
            int removed = locations == null
                    ? (int) ((long) bytes * events / count)
                    : Arrays.stream(locations, position, position + events)
                            .mapToInt(Location::length)
                            .sum();
            first += events;
            position += events;
            count -= events;
            bytes -= removed;
            return removed;
        }

        Slice slice(int skipped, int events) {
            int from = position + skipped;
            long[] copy = locations == null ? null : Arrays.copyOfRange(locations, from, from + events);
            return new Slice(slot, first + skipped, events, from, copy);
        }
    }

    private record OwnedRun(String persistenceId, Run run) {}

    /**
     * The index data of a segment that has no index file yet, from which that file will be written. A run whose events
     * were all removed stays in the list, with a count of 0.
     */
    private record PendingIndex(List<OtherRecord> records, List<OwnedRun> runs) {
        Stream<OwnedRun> liveRuns() {
            return runs.stream().filter(owned -> owned.run().count > 0);
        }
    }

    private static final class Binlog {
        /** Invariant: in the order of their sequence numbers, without overlaps. None is empty. */
        final ArrayList<Run> runs = new ArrayList<>();

        final TreeMap<Long, Snapshot> snapshots = new TreeMap<>();
        /** The highest sequence number of an event, even if it was deleted. */
        long highest;

        long deletedTo;
        /**
         * The location of the latest {@code DELETE_EVENTS} record; 0 if there is none. The record stays live because it
         * may be the only record of {@code highest}.
         */
        long deletion;

        /**
         * The position in {@link #runs} of the first run that has this event or a later one; the number of runs if
         * there is none.
         */
        int runFrom(long sequenceNumber) {
            int high = runs.size();
            int low = high > 0 && runs.get(high - 1).end() <= sequenceNumber ? high : 0;
            while (low < high) {
                int middle = (low + high) >>> 1;
                if (runs.get(middle).end() > sequenceNumber) {
                    high = middle;
                } else {
                    low = middle + 1;
                }
            }
            return low;
        }

        /** The locations of the live records that are not events. */
        LongStream otherLocations() {
            return LongStream.concat(snapshots.values().stream().mapToLong(Snapshot::location), LongStream.of(deletion))
                    .filter(location -> location != 0);
        }
    }

    private static final Binlog EMPTY = new Binlog();

    private final Map<String, Binlog> binlogs = new HashMap<>();
    /** The segments without an index file, by slot. */
    private final Map<Integer, PendingIndex> unfiled = new HashMap<>();

    private final LiveBytes liveBytes;
    private int runCount;

    SegmentIndex(LiveBytes liveBytes) {
        this.liveBytes = liveBytes;
    }

    // ---- changes ------------------------------------------------------------------------------------------------

    /** Applies a record of a segment that has no index file. */
    synchronized void apply(SegmentRecord.Key record, long location) {
        if (record.kind() == SegmentRecord.Kind.EVENT) {
            addEvent(record.persistenceId(), record.sequenceNumber(), location);
        } else {
            unfiled(Location.slot(location)).records().add(new OtherRecord(record, location));
            applyOther(record, location);
        }
    }

    /** Applies all records of a segment from its index file. */
    synchronized void load(int slot, Contents contents) {
        contents.records().forEach(record -> applyOther(record.key(), record.location()));
        int position = 0;
        for (var events : contents.runs()) {
            String id = events.persistenceId();
            var binlog = binlogs.computeIfAbsent(id, _ -> new Binlog());
            var run = new Run(slot, events.first(), events.count(), position, null);
            run.bytes = events.bytes();
            insert(id, binlog, removeEvents(id, binlog, run.first, run.end()), run);
            liveBytes.add(slot, run.bytes);
            binlog.highest = Math.max(binlog.highest, run.end() - 1);
            position += run.count;
        }
    }

    private void addEvent(String id, long number, long location) {
        var binlog = binlogs.computeIfAbsent(id, _ -> new Binlog());
        int slot = Location.slot(location);
        int at = removeEvents(id, binlog, number, number + 1);
        var run = at == 0 ? null : binlog.runs.get(at - 1);
        if (run == null || run.slot != slot || run.end() != number) {
            run = new Run(slot, number, 0, 0, new long[2]);
            insert(id, binlog, at, run);
        }
        run.add(location);
        liveBytes.add(slot, Location.length(location));
        binlog.highest = Math.max(binlog.highest, number);
    }

    private void applyOther(SegmentRecord.Key record, long location) {
        String id = record.persistenceId();
        long number = record.sequenceNumber();
        var binlog = binlogs.computeIfAbsent(id, _ -> new Binlog());
        switch (record.kind()) {
            case EVENT -> throw Invariant.broken("event %d of %s is indexed outside a run", number, id);
            case SNAPSHOT -> {
                var old = binlog.snapshots.put(number, new Snapshot(number, record.writtenAtMillis(), location));
                replace(old == null ? 0 : old.location(), location);
            }
            case DELETE_EVENTS -> {
                removeEvents(id, binlog, 0, number + 1);
                binlog.deletion = replace(binlog.deletion, location);
                binlog.deletedTo = number;
                binlog.highest = Math.max(binlog.highest, number);
            }
            case DELETE_SNAPSHOT -> {
                var old = binlog.snapshots.remove(number);
                replace(old == null ? 0 : old.location(), 0);
                if (binlog.highest == 0 && binlog.snapshots.isEmpty()) {
                    binlogs.remove(id);
                }
            }
            case DROP -> {
                removeEvents(id, binlog, 0, Long.MAX_VALUE);
                binlogs.remove(id).otherLocations().forEach(old -> replace(old, 0));
            }
        }
    }

    private long replace(long old, long location) {
        if (old != 0) {
            liveBytes.add(Location.slot(old), -Location.length(old));
        }
        if (location != 0) {
            liveBytes.add(Location.slot(location), Location.length(location));
        }
        return location;
    }

    /**
     * Removes the events from {@code from} up to, but not including, {@code end}. Returns the position in the binlog's
     * runs at which a run with these events would be inserted.
     */
    private int removeEvents(String id, Binlog binlog, long from, long end) {
        var runs = binlog.runs;
        int at = binlog.runFrom(from);
        if (at < runs.size() && runs.get(at).first < from) {
            var rest = runs.get(at);
            var before = new Run(rest.slot, rest.first, (int) (from - rest.first), rest.position, rest.locations);
            before.bytes = rest.removeFirst(before.count);
            insert(id, binlog, at++, before);
        }
        int emptied = 0;
        for (int i = at; i < runs.size() && runs.get(i).first < end; i++) {
            var run = runs.get(i);
            liveBytes.add(run.slot, -run.removeFirst((int) Math.min(run.count, end - run.first)));
            emptied += run.count == 0 ? 1 : 0;
        }
        if (emptied > 0) {
            runs.subList(at, at + emptied).clear();
            runCount -= emptied;
        }
        return at;
    }

    private void insert(String id, Binlog binlog, int at, Run run) {
        var runs = binlog.runs;
        Invariant.check(
                (at == 0 || runs.get(at - 1).end() <= run.first)
                        && (at == runs.size() || run.end() <= runs.get(at).first),
                "the events from %d to %d overlap with others in the index",
                run.first,
                run.end());
        runs.add(at, run);
        runCount++;
        if (run.locations != null) {
            unfiled(run.slot).runs().add(new OwnedRun(id, run));
        }
    }

    // ---- index files; only for the thread that changes the index ------------------------------------------------

    private PendingIndex unfiled(int slot) {
        return unfiled.computeIfAbsent(slot, _ -> new PendingIndex(new ArrayList<>(), new ArrayList<>()));
    }

    /** The contents for the index file of a segment that does not have one yet. */
    Contents contentsOf(int slot) {
        var runs = unfiled(slot)
                .liveRuns()
                .map(owned ->
                        new EventRun(owned.persistenceId(), owned.run().first, owned.run().count, owned.run().bytes));
        return new Contents(unfiled(slot).records(), runs.toList());
    }

    /** The locations of the events of {@link #contentsOf}. */
    long[] locationsOf(int slot) {
        return unfiled(slot)
                .liveRuns()
                .map(OwnedRun::run)
                .flatMapToLong(run -> Arrays.stream(run.locations, run.position, run.position + run.count))
                .toArray();
    }

    /**
     * Drops a segment's locations from the heap. Call it when the segment was deleted, or when its index file was
     * written and the index has not changed since.
     */
    synchronized void release(int slot) {
        int position = 0;
        for (var owned : unfiled(slot).liveRuns().toList()) {
            owned.run().locations = null;
            owned.run().position = position;
            position += owned.run().count;
        }
        unfiled.remove(slot);
    }

    /**
     * Whether a segment has the first live event, a checkpoint or the live deletion record of any binlog. For the
     * oldest segment, this tells whether it has any live record, without a visit of the whole index.
     */
    boolean beginsIn(int slot) {
        return othersIn(slot).findAny().isPresent()
                || binlogs.values().stream()
                        .anyMatch(binlog -> !binlog.runs.isEmpty() && binlog.runs.get(0).slot == slot);
    }

    /** The live events of a segment. This visits the whole index, so it must not hold the lock that readers need. */
    List<Slice> eventsIn(int slot) {
        return binlogs.values().stream()
                .flatMap(binlog -> binlog.runs.stream())
                .filter(run -> run.slot == slot)
                .map(run -> run.slice(0, run.count))
                .toList();
    }

    /** The locations of a segment's live records that are not events: checkpoints and deletions. */
    LongStream othersIn(int slot) {
        return binlogs.values().stream()
                .flatMapToLong(Binlog::otherLocations)
                .filter(location -> Location.slot(location) == slot);
    }

    // ---- lookups ------------------------------------------------------------------------------------------------

    /** Whether the record at this location is neither deleted nor replaced. */
    synchronized boolean isLive(SegmentRecord.Key record, long location) {
        var binlog = of(record.persistenceId());
        long number = record.sequenceNumber();
        if (record.kind() != SegmentRecord.Kind.EVENT) {
            return binlog.otherLocations().anyMatch(live -> live == location);
        }
        return events(record.persistenceId(), number, number, 0)
                .filter(event -> event.slot() == Location.slot(location))
                .filter(event -> event.locations() == null || event.locations()[0] == location)
                .isPresent();
    }

    /**
     * The first events in an inclusive range of sequence numbers. The slice comes from a single run, and has about
     * {@code bytes} of events, but at least one event. Empty if the range has no events.
     */
    synchronized Optional<Slice> events(String persistenceId, long from, long to, long bytes) {
        var binlog = of(persistenceId);
        int at = binlog.runFrom(from);
        if (at == binlog.runs.size() || Math.max(from, binlog.runs.get(at).first) > to) {
            return Optional.empty();
        }
        var run = binlog.runs.get(at);
        long first = Math.max(from, run.first);
        long fitting = Math.min(MAX_SLICE_EVENTS, 1 + Math.max(0, bytes) / (run.bytes / run.count));
        long events = Math.min(fitting, Math.min(to, run.end() - 1) - first + 1);
        return Optional.of(run.slice((int) (first - run.first), (int) events));
    }

    /** The approximate heap that the runs take, in bytes. */
    synchronized long heapBytes() {
        return (long) runCount * RUN_HEAP_BYTES;
    }

    /** The snapshots that match, the newest first. */
    synchronized List<Snapshot> snapshots(String persistenceId, SnapshotSelectionCriteria criteria) {
        var found = new ArrayList<>(of(persistenceId).snapshots.descendingMap().values());
        found.removeIf(snapshot -> snapshot.sequenceNumber() < criteria.minSequenceNr()
                || snapshot.sequenceNumber() > criteria.maxSequenceNr()
                || snapshot.writtenAtMillis() < criteria.minTimestamp()
                || snapshot.writtenAtMillis() > criteria.maxTimestamp());
        return found;
    }

    /** The highest sequence number ever written, or 0 if there is none. */
    synchronized long highest(String persistenceId) {
        return of(persistenceId).highest;
    }

    synchronized long deletedTo(String persistenceId) {
        return of(persistenceId).deletedTo;
    }

    synchronized Set<String> persistenceIds() {
        return Set.copyOf(binlogs.keySet());
    }

    private Binlog of(String persistenceId) {
        return binlogs.getOrDefault(persistenceId, EMPTY);
    }
}
