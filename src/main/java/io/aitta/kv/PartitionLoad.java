package io.aitta.kv;

import com.google.protobuf.UnsafeByteOperations;
import io.aitta.common.RecoveryEpochs;
import io.aitta.kv.leases.LeaseTimers;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.kv.rows.RowCounter;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.space.Rejected;
import io.aitta.kv.types.Elements;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.LoadState;
import io.aitta.proto.record.v1.LoadedRun;
import io.aitta.proto.record.v1.MutexOperation;
import io.aitta.proto.record.v1.OpenGeneration;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.Seal;
import io.aitta.proto.record.v1.SealLevel;
import io.aitta.proto.record.v1.Sealed;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RedisReply;
import java.util.function.LongPredicate;

/**
 * A partition's side of a load, at its primary. A partition of the new generation takes runs of rows, and is then opened. A
 * partition of the old generation is sealed. Each of these operations may be evaluated again at any later time, so none needs
 * a write session:
 *
 * <ul>
 *   <li>A run is appended only to exactly the rows that its sender expects, and never after the last run. So no run reaches a
 *       generation that clients see.
 *   <li>A seal only rises, and waits until no key is locked. So a transaction across partitions is applied before the seals of
 *       all its partitions, or its coordinator learns of a seal and rejects it.
 * </ul>
 *
 * <p>Not thread-safe.
 */
final class PartitionLoad {
    private final SessionTable sessions;
    private final LeaseTimers leases;
    private final Runnable loadLeases;

    // The state of the load and the seal after the newest entry, which the store may not have applied yet.
    private LoadState load;
    private Seal seal;

    /** See {@link Evaluator#withdrawSeals}. */
    private LongPredicate isWithdrawn = epoch -> false;

    /** @param loadLeases gives a timer to each lease and claim that runs have written */
    PartitionLoad(ApplyStateRecord applied, SessionTable sessions, LeaseTimers leases, Runnable loadLeases) {
        this.leases = leases;
        this.loadLeases = loadLeases;
        this.load = applied.getLoad();
        this.seal = applied.getSeal();
        leases.voidAgesUpTo(seal.getVoidAgesRevision());
        this.sessions = sessions;
    }

    void withdrawSeals(LongPredicate which) {
        isWithdrawn = which;
    }

    SealLevel sealLevel() {
        return Seals.levelOf(seal, isWithdrawn);
    }

    Verdict seal(Seal wanted, EntryBuilder entry) {
        if (!entry.keys().rows().locked().isEmpty()) {
            return Delayed.KEY_LOCKED;
        }
        seal = Seal.newBuilder()
                .setWritesEpoch(Math.max(seal.getWritesEpoch(), wanted.getWritesEpoch()))
                .setAllEpoch(Math.max(seal.getAllEpoch(), wanted.getAllEpoch()))
                .setVoidAgesRevision(leases.isEmpty() ? 0 : entry.revision())
                .build();
        leases.voidAgesUpTo(seal.getVoidAgesRevision());
        entry.effects().setSeal(seal);
        var sealed = Sealed.newBuilder()
                .setRevision(entry.revision())
                .setSessionFloorMillis(sessions.floorAboveAll())
                .setTimeMillis(entry.keys().clockMillis());
        if (wanted.getReportsHolders()) {
            sealed.setHolders(leases.holders());
        }
        return entry.answerRegardless(Outcome.newBuilder().setSealed(sealed).build());
    }

    Verdict append(LoadedRun run, EntryBuilder entry) {
        if (load.getProgress().getIsComplete()
                || !load.getProgress().getTotals().equals(run.getAfter())) {
            return entry.answer(progress());
        }
        boolean hasRows = run.getTotals().getRows() > 0;
        var diskFull = entry.keys().rows().growthRejection();
        if (hasRows && diskFull.isPresent()) {
            return entry.answer(Rejected.outcome(ErrorReason.DISK_FULL, diskFull.get()));
        } else if (hasRows && Elements.ORDER.compare(load.getLastRow(), run.getFirstRow()) >= 0) {
            return entry.answer(Rejected.outcome(
                    ErrorReason.MALFORMED_REQUEST, "the run does not follow the partition's last row"));
        } else if (!entry.isEmpty()) {
            return Delayed.ENTRY_FULL;
        }
        var next = load.toBuilder().setHasCollections(load.getHasCollections() || run.getHasCollections());
        var progress = next.getProgressBuilder()
                .setTotals(RowCounter.sum(run.getAfter(), run.getTotals()))
                .setIsComplete(run.getIsLast());
        if (hasRows) {
            // A copy, because the key is a view of the whole run.
            byte[] lastRow = run.getLastRow().toByteArray();
            next.setLastRow(UnsafeByteOperations.unsafeWrap(lastRow));
            progress.setBucket(RowLayout.bucketOf(lastRow));
        }
        load = (run.getIsLast() ? next.clearLastRow() : next).build();
        entry.addRun(run);
        entry.effects().setLoad(load);
        return entry.answerRegardless(progress());
    }

    Verdict open(OpenGeneration open, EntryBuilder entry) {
        if (!load.getProgress().getIsComplete()) {
            return entry.answer(Rejected.outcome(ErrorReason.LOAD_CONFLICT, "a partition of the load lacks rows"));
        } else if (!entry.isEmpty()) {
            return Delayed.ENTRY_FULL;
        }
        // The runs may have been logged under a wrong time, which would expire the loaded keys. After the first write,
        // this
        // operation is a late duplicate, and clients may have seen that time.
        if (entry.revision() == RecoveryEpochs.firstRevisionOf(RecoveryEpochs.ofRevision(entry.revision()))) {
            entry.keys().clock().stepBack();
        }
        if (load.getHasCollections()) {
            loadLeases.run();
        }
        if (open.hasAlive()) {
            for (var revived : leases.loadedExcept(open.getAlive())) {
                if (entry.isFull()) {
                    return entry.answerRegardless(
                            Outcome.newBuilder().setOpenAgain(true).build());
                }
                var execution = entry.execute(endOf(revived), false);
                if (!(execution instanceof Execution.Completed)) {
                    return entry.answerUnsuccessful(execution);
                }
                entry.commit();
                leases.markClosed(revived);
                load = load.toBuilder().setHasEndedHolders(true).build();
                entry.effects().setLoad(load);
            }
        }
        while (load.getCommandsRun() < open.getCommandsCount()) {
            var execution = entry.execute(
                    Operation.newBuilder()
                            .setRedis(open.getCommands(load.getCommandsRun()))
                            .build(),
                    false);
            if (!(execution instanceof Execution.Completed ran)) {
                return entry.answerUnsuccessful(execution);
            }
            var reply = ran.outcome().getRedis();
            if (reply.getKind() == RedisReply.Kind.ERROR) {
                entry.rollBack();
                return entry.answer(Rejected.outcome(
                        ErrorReason.MALFORMED_REQUEST, reply.getText().toStringUtf8()));
            }
            entry.commit();
            load = load.toBuilder().setCommandsRun(load.getCommandsRun() + 1).build();
            entry.effects().setLoad(load);
        }
        entry.keys().clock().continueFrom(open.getTimeMillis());
        sessions.raiseFloor(open.getSessionFloorMillis());
        return entry.answerRegardless(progress());
    }

    /** Only marks the row, so that no later primary renews it. No mutex may pass to a waiter before the switch has paused the held ones. */
    private static Operation endOf(LeaseTimers.Name revived) {
        var operation = Operation.newBuilder();
        if (revived.isLease()) {
            operation.getLeaseBuilder().setId(LeaseKeys.idIn(revived.row())).setClose(true);
        } else {
            operation.getMutexBuilder().setKey(LeaseKeys.nameIn(revived.row())).setStep(MutexOperation.Step.EVICT);
        }
        return operation.build();
    }

    private Outcome progress() {
        return Outcome.newBuilder().setLoad(load.getProgress()).build();
    }
}
