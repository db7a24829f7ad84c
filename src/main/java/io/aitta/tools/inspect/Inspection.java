package io.aitta.tools.inspect;

import io.aitta.common.Exceptions;
import io.aitta.common.PartitionId;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.storage.journal.JournalException;
import io.aitta.storage.journal.OfflineBinlog;
import io.aitta.storage.rocksdb.OfflineStore;
import io.aitta.storage.rocksdb.StoreException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Predicate;

/** Reads all data of a stopped node and reports what is corrupt. */
public final class Inspection {
    private Inspection() {}

    /** @param problems the problems that do not belong to a single binlog, for example that no binlog can be read */
    public record Binlogs(List<BinlogReport> reports, List<Defect> problems) {}

    /**
     * Checks the binlogs of a stopped node.
     *
     * @param wanted table and number of a partition, such as {@code users/0}; empty for all partitions
     * @param entries receives every entry of these partitions, in the order of their rows
     * @throws InspectionException if the directory has no binlog
     */
    public static Binlogs binlogs(StoppedNode node, Optional<String> wanted, Consumer<EntryDump> entries) {
        Path directory = node.binlog()
                .orElseThrow(() -> InspectionException.nothingThere(
                        "there is no binlog (journal/segments or journal/journal.mv.db) in this directory or below it;"
                                + " it may be in PostgreSQL, or in the directory set by aitta.journal.dir"));
        var problems = new ArrayList<Defect>();
        var applyStates = applyStates(node, problems);
        var reports = new ArrayList<BinlogReport>();
        try (var binlog = OfflineBinlog.open(directory)) {
            for (var replica : binlog.replicas()) {
                if (matches(wanted, BinlogInspection.partitionId(replica))) {
                    var applyState = BinlogInspection.partitionId(replica).map(applyStates::get);
                    reports.add(BinlogInspection.of(
                            binlog,
                            replica,
                            applyState,
                            (row, event) -> EntryDump.of(
                                            BinlogInspection.partition(replica), row.sequenceNumber(), event)
                                    .forEach(entries)));
                }
            }
        } catch (JournalException corrupt) {
            problems.add(unreadable("binlog", corrupt));
        }
        return new Binlogs(reports, problems);
    }

    private static boolean matches(Optional<String> wanted, Optional<PartitionId> partition) {
        Predicate<PartitionId> isIt =
                id -> List.of(id.label(), id.table() + "/" + id.partition()).contains(wanted.orElseThrow());
        return wanted.isEmpty() || partition.filter(isIt).isPresent();
    }

    private static Map<PartitionId, ApplyStateRecord> applyStates(StoppedNode node, List<Defect> problems) {
        if (node.store().isEmpty()) {
            return Map.of();
        }
        try {
            return OfflineStore.applyStates(node.store().get());
        } catch (StoreException corrupt) {
            problems.add(unreadable("store", corrupt));
            return Map.of();
        }
    }

    /** @throws InspectionException if the directory has no store */
    public static StoreReport store(StoppedNode node) {
        Path directory = node.store()
                .orElseThrow(() -> InspectionException.nothingThere(
                        "there is no store (a file CURRENT) in this directory or below it"));
        try {
            var found = OfflineStore.inspect(directory);
            return new StoreReport(
                    found.replicas().stream().map(Inspection::report).toList(),
                    found.problems().stream()
                            .map(one -> new Defect(one.partition(), one.row(), one.what()))
                            .toList(),
                    found.problemsLeftOut());
        } catch (StoreException corrupt) {
            return new StoreReport(List.of(), List.of(unreadable("store", corrupt)), 0);
        }
    }

    private static Defect unreadable(String where, RuntimeException failure) {
        return new Defect("", where, Exceptions.messageOf(failure));
    }

    private static StoreReport.Replica report(OfflineStore.Replica replica) {
        var applyState = Optional.ofNullable(replica.applyState());
        return new StoreReport.Replica(
                replica.partition().toString(),
                applyState.map(ApplyStateRecord::getAppliedIndex).orElse(-1L),
                applyState.map(ApplyStateRecord::getAppliedTerm).orElse(0L),
                applyState.map(ApplyStateRecord::getRevision).orElse(0L),
                replica.values(),
                replica.fields(),
                replica.sessions(),
                replica.expiry(),
                replica.bytes());
    }
}
