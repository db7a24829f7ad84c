package io.aitta.topology.rules;

import io.aitta.common.SlotRange;
import io.aitta.proto.record.v1.Holders;
import io.aitta.proto.record.v1.LockCommand;
import io.aitta.proto.record.v1.LockPause;
import io.aitta.proto.v1.ResumeLocksRequest;
import io.aitta.topology.Epoch;
import io.aitta.topology.LockPauses;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyBuilder;
import io.aitta.topology.TopologyCommand;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;

/** Rules for the {@link LockPauses}. */
final class LockRules {
    private LockRules() {}

    static void addTo(AdminRules rules) {
        rules.add(LockCommand.class, LockRules::apply);
        rules.add(ResumeLocksRequest.class, LockRules::resume);
    }

    private static TopologyBuilder apply(Topology topology, LockCommand command) {
        LockPauses pauses = topology.lockPauses();
        String table = command.getTable();
        var next = topology.toBuilder();
        return switch (command.getKindCase()) {
            case ALLOW_MILLIS ->
                allow(topology, Validation.table(topology, table).name(), command.getAllowMillis());
            case PAUSE ->
                next.put(pauses.with(
                                table,
                                List.of(command.getPause()),
                                topology.epoch().next()))
                        .describe("a lock of the dropped table '%s' is paused", table);
            case RESUME -> end(topology, command.getResume()::equals, "its holder has released it");
            case OLD_RECORDS_ARE_MOVED ->
                pauses.hasOldRecords()
                        ? next.put(pauses.withOldRecords(false))
                                .describe("all leases and locks have moved from _meta to their tables")
                        : next;
            case KIND_NOT_SET -> next;
        };
    }

    /** Rises by a quarter at least, so that ever longer leases take few epochs. */
    private static TopologyBuilder allow(Topology topology, String table, int millis) {
        int before = topology.lockPauses().longestMillis(table);
        int after = Math.max(millis, before + before / 4);
        return millis <= before
                ? topology.toBuilder()
                : topology.toBuilder()
                        .put(topology.lockPauses().withLongest(table, after))
                        .describe("locks of table '%s' may have leases of up to %d ms", table, after);
    }

    private static TopologyBuilder resume(Topology topology, ResumeLocksRequest request) {
        Validation.checkOrdinaryTableName(request.getTable());
        String table = Validation.table(topology, request.getTable()).name();
        return end(topology, pause -> pause.getTable().equals(table), "an administrator has asked for it");
    }

    static TopologyBuilder expire(Topology topology, TopologyCommand.EndLockPauses command) {
        return end(topology, command.over()::contains, "their former holders have had the time to notice");
    }

    private static TopologyBuilder end(Topology topology, Predicate<LockPause> which, String reason) {
        var next = topology.toBuilder().put(topology.lockPauses().without(which));
        topology.lockPauses().all().stream()
                .filter(which)
                .map(LockPause::getTable)
                .distinct()
                .forEach(table -> next.describe("a pause of locks in table '%s' has ended: %s", table, reason));
        return next;
    }

    /**
     * The pauses for a table whose rows are dropped or replaced.
     *
     * @param held the report of its sealed partitions; empty if there is none
     */
    static LockPauses afterLoss(Topology topology, String table, Optional<Holders> held) {
        Epoch epoch = topology.epoch().next();
        return held.map(report -> topology.lockPauses().with(table, report.getMutexesList(), epoch))
                .orElseGet(() -> topology.lockPauses().withLost(table, SlotRange.ALL, epoch));
    }
}
