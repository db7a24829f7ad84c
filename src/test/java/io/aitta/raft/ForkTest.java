package io.aitta.raft;

import static io.aitta.raft.Bench.A;
import static io.aitta.raft.Bench.ABC;
import static io.aitta.raft.Bench.B;
import static io.aitta.raft.Bench.C;
import static io.aitta.raft.Bench.append;
import static io.aitta.raft.Bench.index;
import static io.aitta.raft.Bench.term;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** The part of the protocol in a split: the child's log continues from entry 7 of its parent. */
class ForkTest {
    @Test
    void thePreferredVoterIsElectedAsSoonAsOneMoreVoterHasStarted() {
        var favorite = child(C, true);
        favorite.tell(new Input.WakeUp());
        favorite.sent.clear();
        var other = child(A, false);

        assertThat(favorite.wakesIn()).isLessThan(20);
        assertThat(other.wakesIn()).isGreaterThanOrEqualTo(300);
        favorite.pass(20);
        favorite.tell(new Input.WakeUp());
        Bench.talk(Map.of(A, other, C, favorite), 50);

        assertThat(favorite.status().serving()).isTrue();
        assertThat(favorite.status().commitIndex()).isEqualTo(index(8));
    }

    @Test
    void votersThatMissedTheSplitElectAVoterWithDataButNotEachOther() {
        var a = empty(A);
        var b = empty(B);
        a.tell(new Input.WakeUp());
        Bench.talk(Map.of(A, a, B, b), 50);
        assertThat(a.status().term()).isEqualTo(Term.ZERO);

        var c = child(C, true);
        c.tell(new Input.WakeUp());
        Bench.talk(Map.of(A, a, C, c), 50);

        assertThat(c.status().role()).isEqualTo(Status.Role.PRIMARY);
        assertThat(a.effects).contains(new Effect.FetchSnapshot(C));
    }

    @Test
    void aSplitThatASnapshotProvesCommittedIsAppliedOnlyIfTheLogHasItsEntry() {
        var parent = Bench.secondary(B);
        parent.hear(A, append(1, 0, 0, 9));

        parent.tell(new Input.Committed(index(7), term(2)));
        parent.tell(new Input.Committed(index(10), term(1)));
        assertThat(parent.applied).isEmpty();

        parent.tell(new Input.Committed(index(7), term(1)));
        assertThat(parent.applied).hasSize(7);
    }

    private static Bench child(NodeId node, boolean isFavorite) {
        var child = Bench.blank(node);
        child.restart(index(7), term(1), ABC);
        child.tell(new Input.Forked(isFavorite));
        return child;
    }

    private static Bench empty(NodeId node) {
        var child = Bench.blank(node);
        child.tell(new Input.Committed(index(1), Term.ZERO));
        child.tell(new Input.Bootstrap(ABC));
        return child;
    }
}
