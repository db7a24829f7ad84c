package io.aitta.tools.backup;

import static java.util.Objects.requireNonNull;

import io.aitta.client.AittaException;
import io.aitta.common.Invariant;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.Topology;
import io.aitta.raft.Term;
import io.aitta.tools.backup.LogBatch.Gap;
import io.aitta.tools.backup.LogBatch.Header;
import io.aitta.tools.backup.LogBatch.LoggedTable;
import io.aitta.tools.backup.Manifest.Scope;
import io.aitta.tools.backup.Manifest.TableBackup;
import io.aitta.tools.backup.PartitionPoller.Changes;
import io.aitta.tools.backup.PartitionPoller.Id;
import io.aitta.tools.backup.PartitionPoller.Request;
import io.aitta.tools.transfer.BinlogCursor.Position;
import io.aitta.tools.transfer.Failures;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Reads the changes that follow the end of the log, for one batch, and attaches the tables whose changes are lost. It
 * changes neither the log nor the {@link Backlog}, so a pass that fails leaves no trace. Each object reads once.
 */
final class ShippingPass {
    /**
     * @param followed the tables, with their binlog positions before the changes
     * @param gap present if tables were attached because their changes are lost
     * @param switches all switches of the log, with those of this pass
     * @param behind for each table that was not read to its end, the time until which it is complete
     * @param hasMore whether more changes are known to be waiting
     */
    record Result(
            SortedMap<String, LoggedTable> followed,
            Optional<Gap> gap,
            List<TableSwitch> switches,
            List<Changes> changes,
            Map<String, Long> behind,
            Backlog backlog,
            boolean hasMore) {}

    /** What all passes of a shipper read from. */
    record Sources(Scope scope, PartitionPoller poller, LoggedIndexes indexes, Consumer<String> warnings) {}

    private final Sources sources;
    private final LogWriter log;
    private final Backlog backlog;
    private final long nextSequence;
    private final Optional<Header> newest;
    private final long now;
    private final Topology topology;
    private final boolean attachesAll;

    /** When the current {@link ClockPeriod} began. */
    private final long periodMillis;

    /**
     * The tables to back up in this pass, by name. {@link #followed} has the same tables, with their binlog
     * positions before this batch.
     */
    private final Map<String, Table> current = new HashMap<>();

    private final SortedMap<String, LoggedTable> followed = new TreeMap<>();

    /** Invariant: each of these tables is {@link #behind}, or a restore would take its old state for the current one. */
    private final Set<String> stillLost = new HashSet<>();

    private final Map<Id, Long> nextCompleteUntil = new HashMap<>();
    private final Map<Id, Long> nextHeads = new HashMap<>();
    private final Map<String, Long> behind = new TreeMap<>();
    private final Set<String> withUnreadIndexes = new HashSet<>();
    private final List<Changes> changes = new ArrayList<>();
    private final List<TableSwitch> switches;
    private boolean hasMore;

    ShippingPass(Sources sources, LogWriter log, Backlog backlog, NextBatch batch, boolean attachesAll) {
        this.sources = sources;
        this.log = log;
        this.backlog = backlog;
        this.nextSequence = log.nextSequence();
        this.newest = log.chain().newest();
        this.now = batch.readMillis();
        this.topology = batch.topology();
        this.attachesAll = attachesAll;
        this.periodMillis = batch.periodMillis();
        this.switches = new ArrayList<>(log.switches());
    }

    Result read() throws IOException {
        findTables();
        var gap = attach();
        switches.replaceAll(switched -> switched.after(nextSequence, now, followed.get(switched.table())));
        poll();
        withUnreadIndexes.forEach(table -> behind.merge(table, beforeNow(shippedUntil(table)), Math::min));
        sources.indexes().retain(current.keySet());
        nextHeads.keySet().removeIf(id -> stillLost.contains(id.table()));
        Invariant.check(behind.keySet().containsAll(stillLost), "a table that has lost changes counts as complete");
        return new Result(
                followed,
                gap,
                switches,
                changes,
                behind,
                new Backlog(stillLost, nextCompleteUntil, nextHeads),
                hasMore);
    }

    /** A table that cannot be read keeps its logged indexes, and counts as behind. */
    private List<List<String>> indexesOf(Table table, @Nullable LoggedTable known) {
        try {
            return sources.indexes().of(table, known);
        } catch (AittaException unavailable) {
            if (Failures.isDenial(unavailable)) {
                throw unavailable;
            }
            withUnreadIndexes.add(table.getName());
            return known != null && known.definition().epoch() == table.getCreatedEpoch()
                    ? known.definition().indexes()
                    : List.of();
        }
    }

    private void findTables() {
        for (Table table : topology.getTablesList()) {
            if (!BackupCreator.isOfUsers(table) || !sources.scope().includes(table.getName())) {
                continue;
            }
            var known = log.chain().tables().get(table.getName());
            var definition = TableBackup.of(table, List.of()).withIndexes(indexesOf(table, known));
            current.put(table.getName(), table);
            if (!attachesAll && known != null && known.definition().epoch() == table.getCreatedEpoch()) {
                followed.put(table.getName(), new LoggedTable(definition, known.attachedIn(), known.positions()));
                if (backlog.lost().contains(table.getName())
                        || known.positions().isEmpty()) {
                    stillLost.add(table.getName());
                }
            } else if (!attachesAll && !table.getLoadSource().isEmpty()) {
                // The creation epoch of a loaded table is that in which its load began, so it may be older than the
                // log's topology.
                switches.add(new TableSwitch(
                        table.getName(),
                        table.getCreatedEpoch(),
                        known != null,
                        nextSequence,
                        shippedUntil(table.getName()),
                        0,
                        0,
                        0));
                followed.put(table.getName(), new LoggedTable(definition, 0, Map.of()));
                stillLost.add(table.getName());
            } else if (attachesAll || table.getCreatedEpoch() <= log.loggedEpoch()) {
                // A table that is older than the log's topology, and not in it, is of another history.
                followed.put(table.getName(), new LoggedTable(definition, 0, Map.of()));
                stillLost.add(table.getName());
            } else {
                followed.put(table.getName(), new LoggedTable(definition, nextSequence, firstPositions(table)));
            }
        }
    }

    private Map<Integer, Position> firstPositions(Table table) {
        var first = new Position(
                0, Term.firstOfRecoveryEpoch(table.getInitialRecoveries()).value());
        var positions = new TreeMap<Integer, Position>();
        topology.getPartitionsList().stream()
                .filter(partition -> partition.getTable().equals(table.getName()) && !partition.hasParent())
                .forEach(partition -> positions.put(partition.getPartition(), first));
        return positions;
    }

    private Optional<Gap> attach() throws IOException {
        var attached = sources.poller()
                .currentPositions(stillLost.stream().map(current::get).toList());

        attached.forEach((name, positions) -> {
            var definition = requireNonNull(followed.get(name)).definition();
            followed.put(name, new LoggedTable(definition, nextSequence, positions));
        });
        stillLost.removeAll(attached.keySet());
        var lost = attached.keySet().stream()
                .filter(name -> !isNewlySwitched(name))
                .sorted()
                .toList();
        if (lost.isEmpty() && !attachesAll) {
            return Optional.empty();
        }
        boolean isOfAll = attachesAll || lost.size() == followed.size();
        long from = newest.map(last -> isOfAll
                        ? last.completeUntil(sources.scope())
                        : lost.stream().mapToLong(last::completeUntil).reduce(Long.MAX_VALUE, Math::min))
                .orElse(0L);
        List<String> names = isOfAll ? List.of() : lost;
        return Optional.of(new Gap(newest.map(Header::sequence).orElse(0L), from, nextSequence, now, names));
    }

    /** Whether the table is a loaded generation that no earlier batch has attached. */
    private boolean isNewlySwitched(String table) {
        long epoch = requireNonNull(current.get(table)).getCreatedEpoch();
        return switches.stream()
                .anyMatch(switched -> switched.table().equals(table)
                        && switched.epoch() == epoch
                        && switched.isCurrent()
                        && switched.attachedIn() == 0);
    }

    private void poll() throws IOException {
        var requests = new ArrayList<Request>();
        for (LoggedTable table : followed.values()) {
            if (stillLost.contains(table.name())) {
                behind.put(table.name(), beforeNow(shippedUntil(table.name())));
            } else {
                Table inCluster = requireNonNull(current.get(table.name()));
                table.positions()
                        .forEach((partition, position) -> requests.add(new Request(inCluster, partition, position)));
            }
        }
        var outcomes = sources.poller().poll(requests);
        for (Request request : requests) {
            take(request, outcomes.get(request));
        }
        // The other partitions of a lost table may have continued in another history.
        changes.removeIf(read -> stillLost.contains(read.stream().table()));
    }

    private long shippedUntil(String table) {
        return newest.map(last -> last.completeUntil(table)).orElse(0L);
    }

    /** What was not read to its end must count as behind, even if the clock has gone back. */
    private long beforeNow(long millis) {
        return Math.min(millis, now - 1);
    }

    /** @param outcome null if the partition was not read */
    private void take(Request request, PartitionPoller.@Nullable Outcome outcome) {
        Id id = request.id();
        long before = beforeNow(backlog.completeUntil().getOrDefault(id, shippedUntil(id.table())));
        long until = before;
        if (backlog.firstHeads().containsKey(id)
                && requireNonNull(followed.get(id.table())).attachedIn() != nextSequence) {
            nextHeads.put(id, backlog.firstHeads().get(id));
        }
        switch (outcome) {
            case Changes read -> {
                nextHeads.putIfAbsent(id, read.headIndex());
                until = read.cutOffAtMillis().isEmpty()
                        ? now
                        : reached(before, read.cutOffAtMillis().getAsLong());
                hasMore |= read.cutOffAtMillis().isPresent();
                if (read.stream().end().index() != request.after().index()) {
                    changes.add(read);
                }
                for (int child : read.stream().splits().keySet()) {
                    setCompleteUntil(new Id(id.table(), id.epoch(), child), before);
                    hasMore = true;
                }
            }
            case PartitionPoller.Lost _
            when stillLost.add(id.table()) -> {
                sources.warnings()
                        .accept("the binlog of table '" + id.table() + "' has lost changes that were not shipped, or no"
                                + " longer continues the log. The log continues after a gap, with a new full backup");
                hasMore = true;
            }
            case null -> hasMore = true;
            case PartitionPoller.Lost _, PartitionPoller.Failed _ -> {}
        }
        setCompleteUntil(id, until);
    }

    /**
     * The time until which a partition is complete after a read that was cut off. The last change's timestamp
     * proves nothing if it is in the future, or may be from before a jump of the clock.
     */
    private long reached(long before, long cutOffAtMillis) {
        boolean isOfThisClock = before >= periodMillis && cutOffAtMillis <= now + ClockPeriod.TOLERANCE_MILLIS;
        return isOfThisClock ? Math.max(before, Math.min(now, cutOffAtMillis) - 1) : before;
    }

    private void setCompleteUntil(Id id, long millis) {
        nextCompleteUntil.put(id, millis);
        if (millis < now) {
            behind.merge(id.table(), millis, Math::min);
        }
    }
}
