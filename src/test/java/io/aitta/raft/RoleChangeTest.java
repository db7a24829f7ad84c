package io.aitta.raft;

import static io.aitta.raft.Bench.A;
import static io.aitta.raft.Bench.B;
import static io.aitta.raft.Bench.C;
import static io.aitta.raft.Bench.index;
import static io.aitta.raft.Bench.term;
import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;

class RoleChangeTest {
    @Test
    void aCampaignOfManyRoundsIsReportedOnceWithItsCauseAndItsEnd() {
        var bench = Bench.secondary(B);
        bench.tell(new Input.PeerUnreachable(A));
        for (int round = 0; round < 1_000; round++) {
            bench.pass(10_000);
            bench.tell(new Input.WakeUp());
        }
        bench.hear(C, Bench.append(2, 0, 0, 0));
        bench.hear(C, Bench.append(2, 0, 0, 0));
        assertThat(changes(bench))
                .containsExactly("CAMPAIGNS 1: the primary a is unreachable", "WITHDRAWS 1: c is primary");
    }

    @Test
    void bothSidesOfAPrimaryTransferNameIt() {
        var target = Bench.secondary(B);
        target.hear(A, new PeerMessage.TransferNow(term(1)));
        target.hear(A, new PeerMessage.VoteReply(term(2), true));
        assertThat(changes(target))
                .containsExactly(
                        "CAMPAIGNS 1: a has begun a primary transfer", "WINS 2: a has begun a primary transfer");

        var source = Bench.primary();
        source.hear(B, new PeerMessage.RequestVote(term(2), index(1), term(1), true));
        assertThat(changes(source)).endsWith("STEPS_DOWN 1: of a primary transfer to b");
    }

    @Test
    void aDeposedPrimaryNamesTheNodeWithTheNewerTerm() {
        var bench = Bench.primary();
        bench.hear(C, new PeerMessage.AppendReply(term(5), 0, false, LogIndex.ZERO));
        assertThat(changes(bench)).endsWith("STEPS_DOWN 1: c knows a newer term");
    }

    private static List<String> changes(Bench bench) {
        return bench.roleChanges.stream()
                .map(change -> change.kind() + " " + change.term() + ": "
                        + change.cause().text())
                .toList();
    }
}
