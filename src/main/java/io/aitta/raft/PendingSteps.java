package io.aitta.raft;

import io.aitta.common.Invariant;
import java.util.ArrayDeque;

/**
 * The steps whose events are not durable yet, and what each of them withholds until then. A message that promises something
 * leaves after all earlier events are durable, also if its own step has none: the response to a repeated append may
 * acknowledge an entry that is still being written.
 *
 * <p>A step that only extends the log lets further inputs be decided meanwhile. Any other step with events is a
 * <em>barrier</em>: a vote, a truncation, a snapshot or a change of the membership is durable before anything builds on it.
 */
final class PendingSteps {
    /** While a disk hangs, each message of the primary adds a response. At this many, inputs wait instead. */
    private static final int MAX_WITHHELD_MESSAGES = 1024;

    /** @param logEndBefore the last index of the log before the step */
    private record Step(Ready withheld, LogIndex logEndBefore, boolean isBarrier) {}

    private final PersistentState state;
    private final SafetyRules rules;

    /** Oldest first. Invariant: only the last step may be a barrier. */
    private final ArrayDeque<Step> steps = new ArrayDeque<>(1);

    private int withheldMessages;

    PendingSteps(PersistentState state, SafetyRules rules) {
        this.state = state;
        this.rules = rules;
    }

    boolean isEmpty() {
        return steps.isEmpty();
    }

    boolean hasBarrier() {
        return !steps.isEmpty() && steps.getLast().isBarrier();
    }

    boolean isFull() {
        return withheldMessages >= MAX_WITHHELD_MESSAGES;
    }

    /** The index up to which entries may be committed. Behind a barrier it is not known, because the log may be truncated. */
    LogIndex durableIndex() {
        Invariant.check(!hasBarrier(), "entries would be committed behind a barrier");
        var last = state.log().lastIndex();
        return rules.lastCommittable(steps.isEmpty() ? last : steps.getFirst().logEndBefore(), last);
    }

    /** Takes from a step what must wait for the disk. Call it before the step's events are applied to the state. */
    void withholdFrom(Ready ready) {
        if (!ready.events().isEmpty()) {
            boolean isBarrier = !onlyExtendsLog(ready);
            steps.add(new Step(ready.takeEffects(), state.log().lastIndex(), isBarrier));
        }
        for (var outgoing : ready.late()) {
            if (steps.isEmpty() || !rules.waitsForDisk(outgoing.message())) {
                ready.messages().add(outgoing);
            } else {
                steps.getLast().withheld().messages().add(outgoing);
                withheldMessages++;
            }
        }
        ready.late().clear();
    }

    private boolean onlyExtendsLog(Ready ready) {
        if (ready.events().size() != 1
                || !(ready.events().get(0) instanceof BinlogEvent.Appended appended)
                || !appended.entries().get(0).index().isAfter(state.log().lastIndex())) {
            return false;
        }
        for (var entry : appended.entries()) {
            if (entry.command() instanceof Command.ChangeMembership) {
                return false;
            }
        }
        return ready.roleChanges().isEmpty() && state.voteLost().isEmpty();
    }

    /** Removes the oldest step, and returns what it has withheld. */
    Ready release() {
        Invariant.check(!steps.isEmpty(), "no events are being persisted");
        var withheld = steps.removeFirst().withheld();
        withheldMessages -= withheld.messages().size();
        return withheld;
    }
}
