package io.aitta.partition.replica;

import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.Split;
import io.aitta.raft.Status;
import io.aitta.raft.Term;
import java.util.List;

/** The real {@link PartitionProposer}, apart from the one rule that a planted bug breaks. */
final class FaultyProposer extends PartitionProposer {
    private final LocalReplica local;
    private final ShellBug planted;
    private final NodeClock clock;
    private boolean isSplitPending;

    FaultyProposer(ProposerContext context, ReplicaWiring node, ShellBug planted) {
        super(context, node.splits(), node.resources().disks());
        this.local = context.local;
        this.planted = planted;
        this.clock = node.resources().clock();
    }

    @Override
    long nowMicros() {
        return planted == ShellBug.EVALUATES_BY_THE_WALL_CLOCK
                ? 1_000 * clock.reading().wallMillis()
                : super.nowMicros();
    }

    @Override
    public boolean mayEvaluate(Status status) {
        if (planted == ShellBug.PARENT_KEEPS_SLOTS) {
            return local.appliedIndex() == status.lastIndex().value();
        }
        return planted == ShellBug.EVALUATES_TOO_EARLY || super.mayEvaluate(status);
    }

    @Override
    public boolean mayOverlap() {
        return planted == ShellBug.EVALUATES_TOO_EARLY || planted != ShellBug.PARENT_KEEPS_SLOTS && super.mayOverlap();
    }

    @Override
    public void onStatus(Status status) {
        if (planted != ShellBug.KEEPS_PENDING_EFFECTS) {
            super.onStatus(status);
        }
    }

    @Override
    Proposal evaluate(List<Replica.Write> writes, int mostOperations, Status status) {
        var proposal = super.evaluate(writes, mostOperations, status);
        if (proposal.entry() == null) {
            return proposal;
        }
        boolean hasReadUncommitted = local.appliedIndex() < status.lastIndex().value()
                || EffectsCodec.decode(proposal.entry()).getChangesCount() > 0;
        if (planted
                == (hasReadUncommitted ? ShellBug.RESPONDS_BEFORE_COMMIT : ShellBug.FAILS_CONDITION_WITHOUT_LEASE)) {
            reportFailedConditions(proposal);
        }
        return proposal;
    }

    @Override
    public byte[] split(Split split, Status status) {
        byte[] entry = super.split(split, status);
        if (planted == ShellBug.PARENT_KEEPS_SLOTS) {
            // Creates the next evaluator before the store has applied the split.
            super.evaluate(List.of(), 0, status);
            isSplitPending = true;
        }
        return planted == ShellBug.SPLIT_RESETS_REVISION
                ? EffectsCodec.encode(EffectsCodec.decode(entry).toBuilder().clearRevision())
                : entry;
    }

    /** The evaluator that was created too early does not know the split's entry. */
    @Override
    public void applied(Term entryTerm) {
        if (!isSplitPending) {
            super.applied(entryTerm);
        }
        isSplitPending = false;
    }

    private void reportFailedConditions(Proposal proposal) {
        for (var write : proposal.writes()) {
            if (write.outcomes().stream().allMatch(FaultyProposer::isFailedCondition)) {
                write.respond(local.appliedIndex(), null, List.of());
            }
        }
    }

    private static boolean isFailedCondition(byte[] outcome) {
        try {
            var parsed = Outcome.parseFrom(outcome);
            return parsed.hasSet() && !parsed.getSet().getApplied();
        } catch (InvalidProtocolBufferException e) {
            throw new AssertionError(e);
        }
    }
}
