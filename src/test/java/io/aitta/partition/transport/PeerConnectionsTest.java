package io.aitta.partition.transport;

import static io.aitta.partition.replica.Statuses.N1;
import static io.aitta.partition.replica.Statuses.N2;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertTimeoutPreemptively;

import io.aitta.Await;
import io.aitta.common.HeapShare;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.Release;
import io.aitta.partition.transport.MessageBatch.Envelope;
import io.aitta.platform.health.ClusterHealth.Member;
import io.aitta.platform.health.ClusterHealth.NodeState;
import io.aitta.platform.health.Fault;
import io.aitta.platform.health.HealthMonitor;
import io.aitta.platform.health.Heartbeat;
import io.aitta.platform.security.NodeTls;
import io.aitta.platform.security.TestCa;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.record.v1.PeerGreeting;
import io.aitta.proto.record.v1.PeerHeartbeat;
import io.aitta.raft.Command;
import io.aitta.raft.Entry;
import io.aitta.raft.LogIndex;
import io.aitta.raft.PeerMessage;
import io.aitta.raft.Term;
import io.aitta.storage.rocksdb.DiskSpace;
import io.aitta.topology.Epoch;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.Topology;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketException;
import java.net.SocketTimeoutException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

@Timeout(60)
class PeerConnectionsTest {
    private static final String HOST = "127.0.0.1";

    @TempDir
    static Path dir;

    private static TestCa ours;

    private final BlockingQueue<MessageBatch> received = new LinkedBlockingQueue<>();
    private final List<AutoCloseable> opened = new ArrayList<>();
    /** The topology of all nodes of a test. */
    private volatile Topology topology = Topology.EMPTY;

    /** One end. The test sets the members of its Pekko cluster. */
    private record End(HealthMonitor health, PeerConnections connections) {
        Member member() {
            return memberAt(health.self(), health.process(), connections.port());
        }

        void sees(Member... members) {
            health.membersChanged(List.of(members));
        }

        void send(MessageBatch batch) {
            connections.send(N2, batch);
        }
    }

    @BeforeAll
    static void makeCertificates() throws IOException {
        ours = new TestCa(Files.createDirectory(dir.resolve("ours")), "n1=127.0.0.1");
    }

    @AfterEach
    void close() throws Exception {
        for (var one : opened) {
            one.close();
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void messagesArriveInOrder(boolean encrypted) throws Exception {
        var tls = encrypted ? Optional.of(ours.ofNode("n1")) : Optional.<NodeTls>empty();
        var one = open(N1, 1, 0, tls);
        connect(one, open(N2, 2, 0, tls));
        for (long i = 1; i <= 1_000; i++) {
            one.send(message(i));
        }
        for (long i = 1; i <= 1_000; i++) {
            assertThat(next()).isEqualTo(message(i));
        }
    }

    @Test
    void aNodeWithoutACertificateOfTheClusterIsRejected() throws Exception {
        var others = new TestCa(Files.createDirectory(dir.resolve("others")), "n1=127.0.0.1");
        var two = open(N2, 2, 0, Optional.of(ours.ofNode("n1")));
        for (var tls : List.of(Optional.of(others.ofNode("n1")), Optional.<NodeTls>empty())) {
            var untrusted = open(N1, 1, 0, tls);
            introduce(untrusted, two);
            awaitRejected(untrusted);
            untrusted.connections().close();
        }
        assertThat(two.health().heartbeatFor(N1).hearsYou()).isFalse();
        connect(open(N1, 3, 0, Optional.of(ours.ofNode("n1"))), two);
    }

    @Test
    void aCertificateForAnotherHostIsRejected() throws Exception {
        var tls = Optional.of(new TestCa(Files.createDirectory(dir.resolve("elsewhere")), "n1=127.0.0.9").ofNode("n1"));
        var one = open(N1, 1, 0, tls);
        introduce(one, open(N2, 2, 0, tls));
        awaitRejected(one);
    }

    @Test
    @Tag("slow")
    void aPausedReceiverKeepsSendingHeartbeatsAndLosesNoNode() throws Exception {
        var one = open(N1, 1);
        var two = open(N2, 2);
        connect(one, two);
        var lost = new LinkedBlockingQueue<NodeId>();
        for (var end : List.of(one, two)) {
            end.health().onNodeChanged(node -> {
                if (!end.health().isConnected(node)) {
                    lost.add(node);
                }
            });
        }
        // The next heartbeat from n1 stops n2's inbound loop.
        synchronized (two.health()) {
            assertThat(lost.poll(PeerConnections.SILENCE_MILLIS + 700, TimeUnit.MILLISECONDS))
                    .isNull();
        }
        one.send(message(1));
        assertThat(next()).isEqualTo(message(1));
        assertThat(lost).isEmpty();
    }

    @Test
    void aJoiningNodeThatDoesNotKnowItsPeersYetDoesNotCountAsExited() throws Exception {
        var one = open(N1, 1);
        var two = open(N2, 2);
        var rejections = new AtomicInteger();
        two.connections().onRejected(greeting -> rejections.incrementAndGet());
        one.sees(one.member(), two.member());
        Await.until("n2 has rejected n1 twice", Duration.ofSeconds(20), () -> rejections.get() >= 2);
        assertThat(one.health().hasExited(N2, 2)).isFalse();
    }

    @Test
    @Tag("slow")
    void aStarvedNodeWaitsLongerForASilentPeer() throws Exception {
        var one = open(N1, 1);
        while (!one.health().isStarved(N1)) {
            one.health().delayed(Duration.ofSeconds(1).toNanos());
        }
        try (var silent = new Socket(HOST, one.connections().port())) {
            silent.setSoTimeout(PeerConnections.SILENCE_MILLIS + 700);
            assertThatThrownBy(() -> silent.getInputStream().read()).isInstanceOf(SocketTimeoutException.class);
        }
    }

    @Test
    void aNodeThatClosesItsPortIsLostAndCountsAsExited() throws Exception {
        var one = open(N1, 1);
        var two = open(N2, 2);
        connect(one, two);
        assertThat(one.health().hasExited(N2, 2)).isFalse();
        two.connections().close();
        Await.until(
                "n1 knows that n2 is gone",
                Duration.ofSeconds(10),
                () -> !one.health().isConnected(N2) && one.health().hasExited(N2, 2));
    }

    @Test
    void aClosedConnectionIsKnownBeforeItsNodeIsLostAndUntilTheNodeIsBack() throws Exception {
        var one = open(N1, 1);
        var two = open(N2, 2);
        connect(one, two);
        var wasClosedWhenLost = new CompletableFuture<Boolean>();
        one.health().onNodeChanged(node -> {
            if (!one.health().heartbeatFor(N2).hearsYou()) {
                wasClosedWhenLost.complete(one.health().isConnectionClosed(N2));
            }
        });
        two.connections().close();
        assertThat(wasClosedWhenLost).succeedsWithin(Duration.ofSeconds(20)).isEqualTo(true);
        connect(one, open(N2, 3));
        assertThat(one.health().isConnectionClosed(N2)).isFalse();
    }

    @Test
    void aNodeOfTheTopologyIsConnectedWithoutBeingAMember() throws Exception {
        topology = topologyWith("directory-of-");
        var one = open(N1, 1);
        var two = open(N2, 2);
        connect(one, two);
        two.connections().close();
        Await.until("n2 is lost", Duration.ofSeconds(10), () -> !one.health().isConnected(N2));
        one.sees(one.member());

        // It learns n1's address from the greeting.
        var again = open(N2, 3, two.connections().port(), Optional.empty());
        again.sees(again.member());
        Await.until(
                "they are connected",
                Duration.ofSeconds(10),
                () -> one.health().isConnected(N2) && again.health().isConnected(N1));
        one.send(message(1));
        assertThat(next()).isEqualTo(message(1));
    }

    @Test
    void aNodeOfAnotherClusterWithTheSameNameIsRejected() throws Exception {
        topology = topologyWith("another-directory-of-");
        var one = open(N1, 1);
        var two = open(N2, 2);
        two.sees(two.member());
        one.sees(one.member(), two.member());
        awaitRejected(one);
        assertThat(two.health().heartbeatFor(N1).hearsYou()).isFalse();
    }

    @Test
    void aMemberWithAnotherDataDirectoryCountsOnlyWhenTheFormerOneIsRemoved() throws Exception {
        topology = topologyWith("former-directory-of-");
        var one = open(N1, 1);
        var two = open(N2, 2);
        introduce(one, two);
        Await.until(
                "they are linked",
                Duration.ofSeconds(10),
                () -> two.health().linkedProcess(N1).isPresent()
                        && one.health().linkedProcess(N2).isPresent());
        assertThat(two.health().isConnected(N1)).isFalse();
        one.send(message(1));
        assertThat(received.poll(300, TimeUnit.MILLISECONDS)).isNull();

        topology =
                topology.toBuilder().removeDirectoryOf(N1).removeDirectoryOf(N2).build();
        connect(one, two);
        one.send(message(2));
        Await.until("a message arrives", Duration.ofSeconds(10), () -> received.contains(message(2)));
    }

    @Test
    void onlyAConnectionsFirstHeartbeatListsAllNodes() throws Exception {
        topology = topologyWith("directory-of-");
        var one = open(N1, 1);
        try (var port = new ServerSocket(0, 8, InetAddress.getByName(HOST))) {
            one.sees(one.member(), memberAt(N2, 2, port.getLocalPort()));
            for (int connection = 0; connection < 2; connection++) {
                try (var socket = port.accept()) {
                    var in = new DataInputStream(socket.getInputStream());
                    socket.getOutputStream().write(in.readNBytes(PeerFrames.MAGIC.size()));
                    assertThat(nextHeartbeat(in).getReachableList()).containsExactly("n1");
                    var second = nextHeartbeat(in);
                    assertThat(second.getIsDelta()).isTrue();
                    assertThat(second.getReachableCount()).isZero();
                }
            }
        }
    }

    private static PeerHeartbeat nextHeartbeat(DataInputStream in) throws IOException {
        while (true) {
            var type = PeerFrames.typeOf(in.readByte());
            byte[] body = in.readNBytes(in.readInt());
            if (type == PeerFrames.Type.HEARTBEAT) {
                return PeerHeartbeat.parseFrom(body);
            }
        }
    }

    @Test
    void aProcessWhoseDataDirectoryIsRemovedIsDisconnected() throws Exception {
        topology = topologyWith("directory-of-");
        var one = open(N1, 1);
        var two = open(N2, 2);
        connect(one, two);
        two.sees(two.member());

        topology = topology.toBuilder().removeDirectoryOf(N1).build();
        one.send(message(1));
        Await.until(
                "n1 is lost",
                Duration.ofSeconds(10),
                () -> !two.health().heartbeatFor(N1).hearsYou());
        assertThat(received).isEmpty();
    }

    @Test
    void aConnectionIsClosedWhenTheClusterVersionBecomesTooHighForItsNodes() throws Exception {
        topology = topologyWith("directory-of-");
        var one = open(N1, 1);
        var two = open(N2, 2);
        connect(one, two);
        topology = topology.toBuilder()
                .setClusterVersion(Release.CURRENT.maxVersion() + 1)
                .build();
        Await.until("n1 is lost", Duration.ofSeconds(10), () -> !two.health().isConnected(N1));
        awaitRejected(one);
    }

    /** Simulates a blocked port or a stopped process: the operating system accepts the connection, but nobody reads from it. */
    @Test
    void sendingNeverBlocksOnANodeThatDoesNotRead() throws Exception {
        var one = open(N1, 1);
        int port;
        try (var deaf = new ServerSocket(0, 50, InetAddress.getByName(HOST))) {
            port = deaf.getLocalPort();
            one.sees(one.member(), memberAt(N2, 2, port));
            var large =
                    message(1, List.of(new Entry(new LogIndex(1), new Term(1), new Command.Data(new byte[800_000]))));
            // Nobody will ever read, so a send that waited for the peer would hang.
            assertTimeoutPreemptively(Duration.ofSeconds(40), () -> {
                for (int i = 0; i < 1_000; i++) {
                    one.send(large);
                }
            });
            assertThat(one.connections.outgoingBytes()).isLessThanOrEqualTo(HeapShare.SEND_QUEUES.bytes());
        }
        connect(one, open(N2, 2, port, Optional.empty()));
        assertThat(received).as("what waited for it").hasSizeLessThan(50);
        Await.until("the queue's memory is released", () -> one.connections.outgoingBytes() == 0);
    }

    /** The peers of a restarted node connect as soon as its port is bound. */
    @Test
    void aConnectionThatArrivesBeforeTheStartIsServed() throws Exception {
        var one = open(N1, 1);
        topology = topologyWith("directory-of-");
        var bound = new PeerConnections(HOST, 0, "", Optional.empty());
        try (var early = new Socket(HOST, bound.port())) {
            early.getOutputStream().write(conversation(one));
            start(N2, 2, bound);
            assertThat(next()).isEqualTo(message(1));
        }
    }

    @Test
    @Tag("slow")
    void mutatedConversationsAndIdleConnectionsDoNotKeepNodesOut() throws Exception {
        var one = open(N1, 1);
        var two = open(N2, 2);
        two.sees(two.member(), one.member());
        int port = two.connections().port();
        byte[] valid = conversation(one);
        assertThat(isHungUpOn(port, valid)).as("one that falls silent").isTrue();
        assertThat(next()).isEqualTo(message(1));
        assertThat(isHungUpOn(port, new byte[0])).as("one that says nothing").isTrue();
        var random = new Random(23);
        for (int i = 0; i < 500; i++) {
            byte[] mutated = valid.clone();
            mutated[random.nextInt(mutated.length)] = (byte) random.nextInt();
            try (var socket = new Socket(HOST, port)) {
                socket.getOutputStream().write(mutated);
                socket.shutdownOutput();
                assertThat(isHungUpOn(socket)).isTrue();
            }
        }
        for (int i = 0; i < 200; i++) {
            opened.add(new Socket(HOST, port));
        }
        received.clear();
        connect(one, two);
        one.send(message(2));
        assertThat(next()).isEqualTo(message(2));
    }

    /** All that a node sends on a connection, without the padding. The numbers pin the wire format. */
    private static byte[] conversation(End one) throws IOException {
        var bytes = new ByteArrayOutputStream();
        var out = new DataOutputStream(bytes);
        var greeting = PeerGreeting.newBuilder()
                .setFromNode("n1")
                .setToNode("n2")
                .setProcess(1)
                .setIncarnation("directory-of-n1")
                .setMinClusterVersion(Release.CURRENT.minVersion())
                .setMaxClusterVersion(Release.CURRENT.maxVersion())
                .setHost(HOST)
                .setPort(one.connections().port());
        out.writeInt(0x41495403);
        writeFrame(out, 1, greeting.build().toByteArray());
        writeFrame(out, 0, new byte[0]);
        var fault = Optional.of(new Fault(Fault.Kind.DISK_SLOW, "slow"));
        writeFrame(out, 2, PeerCodec.encode(new Heartbeat(true, true, false, Set.of(N1, N2), fault, 3, false), null));
        writeFrame(out, 3, PeerCodec.encode(message(1)));
        return bytes.toByteArray();
    }

    private static void writeFrame(DataOutputStream out, int type, byte[] body) throws IOException {
        out.writeByte(type);
        out.writeInt(body.length);
        out.write(body);
    }

    /** Whether the node closes the connection after it got {@code words}. It may send a short response first. */
    private static boolean isHungUpOn(int port, byte[] words) throws IOException {
        try (var socket = new Socket(HOST, port)) {
            socket.getOutputStream().write(words);
            return isHungUpOn(socket);
        }
    }

    private static boolean isHungUpOn(Socket socket) throws IOException {
        socket.setSoTimeout(20_000);
        try {
            return socket.getInputStream().readNBytes(100).length < 100;
        } catch (SocketException reset) {
            return true;
        }
    }

    private MessageBatch next() throws InterruptedException {
        return received.poll(20, TimeUnit.SECONDS);
    }

    private static void awaitRejected(End one) throws InterruptedException {
        // A closed connection counts as an exit only if the process was heard before.
        one.health().heard(N2, 2, new Heartbeat(false, false, false, Set.of(), Optional.empty(), 1, false));
        one.health().lost(N2);
        Await.until(
                "n2 has closed a connection",
                Duration.ofSeconds(10),
                () -> one.health().hasExited(N2, 2));
    }

    private static void introduce(End one, End two) {
        two.sees(one.member(), two.member());
        one.sees(one.member(), two.member());
    }

    private static void connect(End one, End two) throws InterruptedException {
        introduce(one, two);
        Await.until(
                "they are connected",
                Duration.ofSeconds(10),
                () -> one.health().isConnected(N2) && two.health().isConnected(N1));
    }

    private static Member memberAt(NodeId node, long process, int port) {
        return new Member(node, process, "pekko://aitta@" + HOST + ":1", port, NodeState.UP, (int) process, true);
    }

    private static Topology topologyWith(String incarnationPrefix) {
        var nodes = Stream.of(N1, N2)
                .map(node -> NodeInfo.unregistered(node, incarnationPrefix + node, HOST, 1, 2, 3, "z", 1))
                .toList();
        return new Topology(new Epoch(1), "c", nodes, Map.of());
    }

    private End open(NodeId self, long process) throws IOException {
        return open(self, process, 0, Optional.empty());
    }

    /** @param port 0: any free port */
    private End open(NodeId self, long process, int port, Optional<NodeTls> tls) throws IOException {
        return start(self, process, new PeerConnections(HOST, port, "", tls));
    }

    private End start(NodeId self, long process, PeerConnections connections) {
        var disks = new HealthMonitor.Disks(Optional::empty, () -> 0, () -> Duration.ofMillis(100));
        var health = new HealthMonitor(self, process, disks, address -> {}, System::nanoTime);
        opened.add(connections);
        connections.start(
                new PeerConnections.Identity(HOST, "directory-of-" + self, () -> topology), health, received::add);
        return new End(health, connections);
    }

    private static MessageBatch message(long number) {
        return message(number, List.of());
    }

    private static MessageBatch message(long number, List<Entry> entries) {
        var append = new PeerMessage.Append(
                new Term(3), number, 0, LogIndex.ZERO, LogIndex.ZERO, Term.ZERO, entries, LogIndex.ZERO);
        return new MessageBatch(
                N1,
                N2,
                new NodeClock.Reading(number, 0),
                0,
                0,
                DiskSpace.ENOUGH,
                List.of(new Envelope(new PartitionId("t", 1, 0), append)));
    }
}
