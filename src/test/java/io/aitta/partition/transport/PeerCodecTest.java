package io.aitta.partition.transport;

import static io.aitta.partition.replica.Statuses.N1;
import static io.aitta.partition.replica.Statuses.N2;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.PartitionId;
import io.aitta.platform.health.Fault;
import io.aitta.platform.health.Heartbeat;
import io.aitta.proto.record.v1.PeerHeartbeat;
import io.aitta.raft.LogIndex;
import io.aitta.raft.PeerMessage;
import io.aitta.raft.Term;
import io.aitta.storage.rocksdb.DiskSpace;
import java.io.IOException;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;

class PeerCodecTest {
    private static final long LEASE_NANOS = 500_000_000;

    private static MessageBatch batch(PeerMessage... messages) {
        var envelopes = List.of(messages).stream()
                .map(message -> new MessageBatch.Envelope(new PartitionId("t", 3, 1), message))
                .toList();
        return new MessageBatch(N1, N2, 1_000, 0, 0, DiskSpace.ENOUGH, envelopes);
    }

    @Test
    void theBytesOfAnAppendNeverChange() {
        var append = new PeerMessage.Append(
                new Term(2), 5, LEASE_NANOS, new LogIndex(4), new LogIndex(4), new Term(2), List.of(), new LogIndex(4));
        assertThat(HexFormat.of().formatHex(PeerCodec.encode(batch(append))))
                .isEqualTo("0801" + "12026e31" + "1a026e32"
                        + "221d" + "0a0174" + "1003" + "1801" + "2214" + "0802"
                        + "3210" + "080a" + "1004" + "1802" + "2804" + "3080cab5ee01" + "3804"
                        + "28e807");
    }

    @Test
    void aBatchWithoutEnvelopesCarriesTheFreeSpace() {
        for (var space : DiskSpace.values()) {
            var said = new MessageBatch(N1, N2, 1_000, 7, -8, space, List.of());
            assertThat(PeerCodec.decode(PeerCodec.encode(said))).isEqualTo(said);
        }
    }

    @Test
    void aStopIsAnnouncedAsAFaultThatThePreviousReleaseKnows() throws IOException {
        var fault = new Fault(Fault.Kind.STOPPING, "node n1 is stopping");
        assertAnnouncedAsRejoining(fault);
    }

    @Test
    void aStuckReplicaIsAnnouncedAsAFaultThatThePreviousReleaseKnows() throws IOException {
        assertAnnouncedAsRejoining(Fault.ofStuck(N1, List.of(new Fault.StuckReplica(new PartitionId("t", 3, 1), -7))));
    }

    private static void assertAnnouncedAsRejoining(Fault fault) throws IOException {
        var said = new Heartbeat(true, true, false, Set.of(N1), Optional.of(fault), 1);
        byte[] bytes = PeerCodec.encode(said);
        assertThat(PeerCodec.decodeHeartbeat(bytes)).isEqualTo(said);
        assertThat(PeerHeartbeat.parseFrom(bytes).getFaultKind()).isEqualTo("REJOINING");
    }

    @Test
    void voteAndSnapshotMessagesSurviveSerialization() {
        var said = batch(
                new PeerMessage.PreVoteReply(new Term(7), true, new Term(6), new LogIndex(9)),
                new PeerMessage.AppendReply(new Term(7), -5, false, LogIndex.ZERO, 77),
                new PeerMessage.SnapshotOffer(new Term(7), -5, LEASE_NANOS, new LogIndex(9), 77));
        assertThat(PeerCodec.decode(PeerCodec.encode(said))).isEqualTo(said);
    }
}
