package io.aitta.storage.journal;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.LongConsumer;
import java.util.stream.LongStream;
import org.apache.pekko.persistence.SnapshotSelectionCriteria;

/**
 * The {@link Location} of each live record of a {@link SegmentLog}. It is only in memory, and takes about 9 bytes for
 * an event. Recovery and the writer both change it by {@link #apply}, so a restart arrives at the same state. A record
 * that is written again replaces its older copy.
 *
 * <p>One thread changes it; any thread may read it.
 */
final class SegmentIndex {
    private static final int PAGE_EVENTS = 128;

    record Snapshot(long sequenceNumber, long writtenAtMillis, long location) {}

    private static final class Binlog {
        /** The locations of events, by sequence number divided by the page's size. 0: no event. */
        final TreeMap<Long, long[]> pages = new TreeMap<>();

        final TreeMap<Long, Snapshot> snapshots = new TreeMap<>();
        /** The highest sequence number of an event, even if it was deleted. */
        long highest;

        long deletedTo;
        /**
         * The location of the latest deletion record. It stays live because it may be the only record of
         * {@code highest}.
         */
        long deletion;
    }

    private static final Binlog EMPTY = new Binlog();

    private final Map<String, Binlog> binlogs = new HashMap<>();
    private final LongConsumer onLive;
    private final LongConsumer onDead;

    /** The listeners receive a record's location when it becomes live and when it becomes garbage. */
    SegmentIndex(LongConsumer onLive, LongConsumer onDead) {
        this.onLive = onLive;
        this.onDead = onDead;
    }

    synchronized void apply(SegmentRecord.Key record, long location) {
        String id = record.persistenceId();
        long number = record.sequenceNumber();
        var binlog = binlogs.computeIfAbsent(id, unused -> new Binlog());
        switch (record.kind()) {
            case EVENT -> {
                var page = binlog.pages.computeIfAbsent(number / PAGE_EVENTS, unused -> new long[PAGE_EVENTS]);
                int at = (int) (number % PAGE_EVENTS);
                page[at] = replace(page[at], location);
                binlog.highest = Math.max(binlog.highest, number);
            }
            case SNAPSHOT -> {
                var old = binlog.snapshots.put(number, new Snapshot(number, record.writtenAtMillis(), location));
                replace(old == null ? 0 : old.location(), location);
            }
            case DELETE_EVENTS -> {
                deleteEvents(binlog, number);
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
            case DROP -> forEachLocation(binlogs.remove(id), onDead);
        }
    }

    private long replace(long old, long location) {
        if (old != 0) {
            onDead.accept(old);
        }
        if (location != 0) {
            onLive.accept(location);
        }
        return location;
    }

    private void deleteEvents(Binlog binlog, long to) {
        binlog.pages.headMap(to / PAGE_EVENTS, true).forEach((number, page) -> {
            for (int at = 0; at < PAGE_EVENTS && number * PAGE_EVENTS + at <= to; at++) {
                page[at] = replace(page[at], 0);
            }
        });
        binlog.pages.headMap((to + 1) / PAGE_EVENTS).clear();
    }

    private static void forEachLocation(Binlog binlog, LongConsumer action) {
        for (long[] page : binlog.pages.values()) {
            for (long location : page) {
                if (location != 0) {
                    action.accept(location);
                }
            }
        }
        binlog.snapshots.values().forEach(snapshot -> action.accept(snapshot.location()));
        if (binlog.deletion != 0) {
            action.accept(binlog.deletion);
        }
    }

    /** The live records of a segment, in ascending order. Only for the thread that changes the index. */
    long[] liveIn(int slot) {
        var found = LongStream.builder();
        // This visits the whole index, so it must not hold the lock that readers need.
        for (var binlog : binlogs.values()) {
            forEachLocation(binlog, location -> {
                if (Location.slot(location) == slot) {
                    found.add(location);
                }
            });
        }
        return found.build().sorted().toArray();
    }

    /** Whether the record at this location is neither deleted nor replaced. */
    synchronized boolean isLive(SegmentRecord.Key record, long location) {
        var binlog = of(record.persistenceId());
        long number = record.sequenceNumber();
        var page = binlog.pages.get(number / PAGE_EVENTS);
        var snapshot = binlog.snapshots.get(number);
        return binlog.deletion == location
                || page != null && page[(int) (number % PAGE_EVENTS)] == location
                || snapshot != null && snapshot.location() == location;
    }

    /**
     * The locations of the events in an inclusive range of sequence numbers, up to {@code maxBytes} but at least one.
     */
    synchronized long[] events(String persistenceId, long from, long to, long maxBytes) {
        var found = LongStream.builder();
        long bytes = 0;
        for (var page : of(persistenceId).pages.tailMap(from / PAGE_EVENTS).entrySet()) {
            long first = page.getKey() * PAGE_EVENTS;
            for (int at = (int) Math.max(0, from - first); at < PAGE_EVENTS; at++) {
                long location = page.getValue()[at];
                if (first + at > to || bytes > 0 && bytes + Location.length(location) > maxBytes) {
                    return found.build().toArray();
                }
                if (location != 0) {
                    found.add(location);
                    bytes += Location.length(location);
                }
            }
        }
        return found.build().toArray();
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
