package io.aitta.topology;

import io.aitta.common.NodeId;
import io.aitta.raft.Term;

/** A partition's primary: the node that won the election in a Raft term. Terms begin at 1. */
public record Primary(Term term, NodeId node) {
    public Primary {
        if (!term.isNewerThan(Term.ZERO)) {
            throw new IllegalArgumentException("no primary is elected in term " + term);
        }
    }
}
