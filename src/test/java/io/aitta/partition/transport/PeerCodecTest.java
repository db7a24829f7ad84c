package io.aitta.partition.transport;

import static io.aitta.partition.replica.Statuses.N1;
import static io.aitta.partition.replica.Statuses.N2;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.platform.health.Fault;
import io.aitta.platform.health.Heartbeat;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.record.v1.PeerHeartbeat;
import io.aitta.raft.LogIndex;
import io.aitta.raft.PeerMessage;
import io.aitta.raft.ReadProbe;
import io.aitta.raft.Term;
import io.aitta.storage.rocksdb.DiskSpace;
import java.io.IOException;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class PeerCodecTest {
    private static final long LEASE_NANOS = 500_000_000;

    private static MessageBatch batch(PeerMessage... messages) {
        var envelopes = List.of(messages).stream()
                .map(message -> new MessageBatch.Envelope(new PartitionId("t", 3, 1), message))
                .toList();
        return new MessageBatch(N1, N2, new NodeClock.Reading(1_000, 0), 0, 0, DiskSpace.ENOUGH, envelopes);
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
    void theBytesOfAProbeAndOfItsResponseNeverChange() {
        var partition = new PartitionId("t", 3, 1);
        String head = "0801" + "12026e31" + "1a026e32";
        String id = "090500000000000000";
        Map.of(
                        new ReadProbe.Request(5, List.of(partition)), "5212" + id + "1207" + "0a017410031801",
                        new ReadProbe.Response(5, Map.of(partition, new Term(2))),
                                "5a14" + id + "1209" + "0a017410031801" + "2002")
                .forEach((probe, bytes) -> {
                    var said = new MessageBatch(
                            N1, N2, new NodeClock.Reading(0, 0), 0, 0, DiskSpace.ENOUGH, List.of(), probe);
                    assertThat(HexFormat.of().formatHex(PeerCodec.encode(said))).isEqualTo(head + bytes);
                    assertThat(PeerCodec.decode(PeerCodec.encode(said))).isEqualTo(said);
                });
    }

    @Test
    void aBatchWithoutEnvelopesCarriesTheFreeSpace() {
        for (var space : DiskSpace.values()) {
            var said = new MessageBatch(N1, N2, new NodeClock.Reading(1_000, 2_000), 7, -8, space, List.of());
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

    @Test
    void aHeartbeatListsOnlyTheChangesOfAThousandReachableNodes() throws IOException {
        Heartbeat sent = reaching(0, 1_000);
        Heartbeat received = PeerCodec.decodeHeartbeat(PeerCodec.encode(sent, null), null);
        for (var next : List.of(reaching(0, 1_000), reaching(1, 1_000), reaching(0, 999), reaching(0, 1_000))) {
            byte[] bytes = PeerCodec.encode(next, sent);
            assertThat(bytes).hasSizeLessThan(50);
            sent = next;
            received = PeerCodec.decodeHeartbeat(bytes, received);
            assertThat(received).isEqualTo(sent);
        }
        assertThat(PeerCodec.decodeHeartbeat(PeerCodec.encode(reaching(0, 0), null), received))
                .as("a full list replaces the previous one, even if it is empty")
                .isEqualTo(reaching(0, 0));
    }

    @Test
    void aDeltaWithoutAPreviousHeartbeatIsRejected() {
        byte[] delta = PeerCodec.encode(reaching(0, 3), reaching(0, 2));
        assertThatThrownBy(() -> PeerCodec.decodeHeartbeat(delta, null)).hasMessageContaining("first heartbeat");
    }

    @Test
    void anIdleNodeWithAThousandPeersSendsLittleButStillSomePadding() {
        assertThat(1_000 * WireSizes.idleBytesPerSecond(N1, N2, reaching(0, 1_000), 1_000))
                .isBetween(250_000.0, 600_000.0);
        assertThat(WireSizes.idleBytesPerSecond(N1, N2, reaching(0, 3), PeerFrames.MAX_PADDED_PEERS))
                .as("in a smaller cluster, every frame is padded")
                .isGreaterThan(8_500);
    }

    private static Heartbeat reaching(int first, int end) {
        var nodes = IntStream.range(first, end).mapToObj(i -> new NodeId("node-" + i));
        return new Heartbeat(true, true, false, nodes.collect(Collectors.toSet()), Optional.empty(), 1, false);
    }

    private static void assertAnnouncedAsRejoining(Fault fault) throws IOException {
        var said = new Heartbeat(true, true, false, Set.of(N1), Optional.of(fault), 1, true);
        byte[] bytes = PeerCodec.encode(said, null);
        assertThat(PeerCodec.decodeHeartbeat(bytes, null)).isEqualTo(said);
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
