package io.aitta.storage.journal;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.raft.BinlogEvent;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Membership;
import io.aitta.raft.Term;
import java.util.HexFormat;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class BinlogCodecTest {
    private static final NodeId N1 = new NodeId("n1");
    private static final NodeId N2 = new NodeId("n2");
    private static final BinlogEvent.BallotCast BALLOT =
            new BinlogEvent.BallotCast(new Term(3), Optional.of(N2), 500_000_000);
    private static final BinlogEvent.VoteLost LOST = new BinlogEvent.VoteLost(N1, new Term(3), new LogIndex(9), true);

    @Test
    void theBytesOfBallotsNeverChange() {
        assertThat(HexFormat.of().formatHex(BinlogCodec.encode(BALLOT)))
                .isEqualTo("7d5becf6c9" + "0801" + "1a0c" + "0803" + "12026e32" + "1880cab5ee01");
        assertThat(HexFormat.of().formatHex(BinlogCodec.encode(LOST)))
                .isEqualTo("7dd8900751" + "0801" + "3a0a" + "0a026e31" + "1009" + "1801" + "2003");
        assertThat(BinlogCodec.decodeEvent(BinlogCodec.encode(BALLOT))).isEqualTo(BALLOT);
        assertThat(BinlogCodec.decodeEvent(BinlogCodec.encode(LOST))).isEqualTo(LOST);
    }

    @Test
    void aCheckpointKeepsTheBallotAndTheLossOfTheVote() {
        var state = new BinlogState()
                .evolve(new BinlogEvent.Bootstrapped(Membership.ofVoters(N1, N2)))
                .evolve(BALLOT)
                .evolve(LOST);
        var again = BinlogCodec.decodeState(BinlogCodec.encode(state)).durable();
        assertThat(again.ballot()).isEqualTo(BALLOT);
        assertThat(again.voteLost()).contains(LOST);
    }
}
