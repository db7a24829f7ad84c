package io.aitta.partition.routing;

/** The faults that {@link LaneSimulationTest} plants between the lanes and the evaluators. */
enum LaneBug {
    NONE,
    /** A batch does not make the primary reject the earlier ones of its lane. */
    RESEND_OVERTAKES,
    /** The primary reports one operation less of a batch that it has cut short. */
    PREFIX_TOO_SHORT,
    /** The primary reports one operation more. */
    PREFIX_TOO_LONG,
    /** A new primary does not know which waiters were served, and serves them again. */
    WAITER_SERVED_TWICE,
    /** A cancellation succeeds although the waiter was served. */
    TIMEOUT_CROSSES_POP,
    /** A waiter that registers again loses its place. */
    WAITER_LOSES_PLACE,
    /** The primary pops for a node without asking whether it is alive. */
    POPS_FOR_SILENT_NODE,
    /** The primary waits for ever for a node that does not answer. */
    ASK_NEVER_TIMES_OUT,
    /** A new waiter takes the element that is held for an older one. */
    HELD_ELEMENT_IS_TAKEN,
    /** The elements that no client has received are discarded. */
    PUT_BACK_IS_DROPPED,
    /** A batch that puts elements back is not recognized when it is sent again. */
    PUT_BACK_IS_REPEATED,

    /** The primary evaluates a connection's next write although it has deferred an earlier one. */
    DEFERRED_WRITE_IS_OVERTAKEN,

    /** The primary evaluates a conditional batch whatever became of the previous one. */
    CONDITION_IS_IGNORED,
    /** A batch that the primary has cut short counts as complete, so the next one is evaluated. */
    CUT_BATCH_COUNTS_AS_COMPLETE,
    /** A batch with a deferred write counts as complete. */
    DEFERRED_BATCH_COUNTS_AS_COMPLETE,
    /** A batch with a write for slots that were split off counts as complete. */
    MISROUTED_BATCH_COUNTS_AS_COMPLETE
}
