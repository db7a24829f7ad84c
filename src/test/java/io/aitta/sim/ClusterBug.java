package io.aitta.sim;

/** Deliberate bugs in orchestrators and nodes. The simulation of a cluster must find each of them. */
enum ClusterBug {
    /** No mistake. */
    NONE,
    /** The orchestrator removes the old replica when it should promote the new one to a voter. */
    REMOVE_INSTEAD_OF_PROMOTE,
    /** A move ends in the topology when the removal of the old replica has been requested, but is not done yet. */
    END_BEFORE_REMOVED,
    /** The orchestrator uses reports from nodes that knew an older topology. */
    TRUST_OLD_REPORTS,
    /** Nodes execute commands without checking them against their own topology. */
    TAKE_ANY_COMMAND,
    /** The topology is written even if its epoch has changed in the meantime. */
    WRITE_WITHOUT_COMPARE,
    /** A new replica begins as an initial voter of its group. */
    FOUND_AGAIN,
    /** A partition is split although one of its replicas is moving. */
    SPLIT_WHILE_MOVING,
    /** A new orchestrator does not know of the moves that others have begun. */
    FORGET_MOVES
}
