package io.aitta.raft;

import io.aitta.common.NodeId;
import java.util.Optional;

/**
 * A change of a replica's role, for the node's log. No decision depends on it. A campaign is one change, however many
 * pre-votes and elections it takes.
 *
 * @param term the term that the replica has won; for the other kinds, the replica's term before the change
 */
public record RoleChange(Kind kind, Term term, Cause cause) {
    public enum Kind {
        CAMPAIGNS,
        /** The cause is that of the campaign. */
        WINS,
        /** A pre-candidate or candidate becomes a secondary. */
        WITHDRAWS,
        STEPS_DOWN
    }

    /** @param peer the node that the reason is about; empty if the reason names no node */
    public record Cause(Reason reason, Optional<NodeId> peer) {
        public String text() {
            return peer.map(node -> reason.text.replace("{}", node.value())).orElse(reason.text);
        }
    }

    public enum Reason {
        STARTED("the replica has started and knows no primary"),
        SPLIT("a split has created the partition"),
        PRIMARY_UNREACHABLE("the primary {} is unreachable"),
        PRIMARY_RESIGNED("the primary {} has resigned"),
        PRIMARY_CAMPAIGNS("the primary {} has restarted or lost its role"),
        TRANSFER_FROM("{} has begun a primary transfer"),
        TRANSFER_TO("of a primary transfer to {}"),
        TRANSFER_FAILED("a primary transfer has timed out"),
        OTHER_PRIMARY("{} is primary"),
        OTHER_CANDIDATE("{} has begun an election in a newer term"),
        NEWER_TERM("{} knows a newer term"),
        NEWER_SNAPSHOT("a snapshot has a newer term"),
        FORCED_RECOVERY("of a forced recovery");

        /** The words that follow "because" in the log message. {@code {}} stands for the peer's node. */
        private final String text;

        Reason(String text) {
            this.text = text;
        }

        public Cause cause() {
            return new Cause(this, Optional.empty());
        }

        public Cause cause(NodeId peer) {
            return new Cause(this, Optional.of(peer));
        }
    }
}
