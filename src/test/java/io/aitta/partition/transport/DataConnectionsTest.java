package io.aitta.partition.transport;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.Await;
import io.aitta.common.NodeId;
import io.aitta.platform.health.ClusterHealth.Member;
import io.aitta.platform.health.ClusterHealth.NodeState;
import io.aitta.platform.health.HealthMonitor;
import io.aitta.platform.security.NodeTls;
import io.aitta.platform.security.TestCa;
import io.aitta.proto.record.v1.DataMessage;
import io.aitta.proto.record.v1.SnapshotResponse;
import io.aitta.topology.Topology;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Two nodes with real sockets, which take their heaps to be 64 MiB. */
@Timeout(60)
class DataConnectionsTest {
    private static final String HOST = "127.0.0.1";
    private static final int HEAP = 64 << 20;
    private static final ByteString RANDOM = randomBytes(HEAP / 4 + 1);

    private final List<End> ends = new ArrayList<>();
    private End one;
    private End two;

    private final class End implements DataTransport.Listener {
        final NodeId id;
        final HealthMonitor health;
        final PeerConnections connections;
        final DataTransport data;
        final BlockingQueue<DataMessage> received = new LinkedBlockingQueue<>();
        final BlockingQueue<NodeId> lost = new LinkedBlockingQueue<>();
        /** The tasks that wait while the receiving actors are busy; null while they are not. */
        private List<Runnable> delayed;

        End(int number, Optional<NodeTls> tls) throws IOException {
            id = new NodeId("n" + number);
            var disks = new HealthMonitor.Disks(Optional::empty, () -> 0, () -> Duration.ofMillis(100));
            health = new HealthMonitor(id, number, disks, address -> {}, System::nanoTime);
            connections = new PeerConnections(HOST, 0, "", tls);
            ends.add(this);
            data = connections.data(health, this::execute, HEAP);
            data.listen(this);
            connections.start(
                    new PeerConnections.Identity(HOST, "directory", () -> Topology.EMPTY), health, batch -> {});
        }

        private synchronized void execute(Runnable task) {
            if (delayed == null) {
                task.run();
            } else {
                delayed.add(task);
            }
        }

        synchronized void setBusy(boolean isBusy) {
            Optional.ofNullable(delayed).ifPresent(tasks -> tasks.forEach(Runnable::run));
            delayed = isBusy ? new ArrayList<>() : null;
        }

        Member member() {
            return new Member(
                    id, health.process(), "pekko://aitta@" + HOST + ":1", connections.port(), NodeState.UP, 0, true);
        }

        DataMessage next() throws InterruptedException {
            return received.poll(20, TimeUnit.SECONDS);
        }

        @Override
        public void receive(NodeId from, DataMessage message) {
            received.add(message);
        }

        @Override
        public void connectionLost(NodeId node) {
            lost.add(node);
        }
    }

    @AfterEach
    void close() {
        ends.forEach(end -> end.connections.close());
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void messagesOfAnySizeArriveInBothDirections(boolean encrypted, @TempDir Path directory) throws Exception {
        connect(encrypted ? Optional.of(new TestCa(directory, "n1=127.0.0.1").ofNode("n1")) : Optional.empty());

        for (int bytes : new int[] {0, DataConnections.MAX_SMALL_BYTES, 5 << 20}) {
            one.data.send(two.id, chunk(bytes));
            two.data.send(one.id, chunk(bytes));
            assertThat(chunk(bytes).equals(two.next()) && chunk(bytes).equals(one.next()))
                    .as("%d bytes", bytes)
                    .isTrue();
        }
        assertThat(one.lost).isEmpty();
    }

    @Test
    void aBusyReceiverHoldsBulkDataBackButNotSmallMessages() throws Exception {
        connect(Optional.empty());
        two.setBusy(true);
        // It takes all that the receiver has for bulk data.
        var large = chunk(HEAP / 64);
        one.data.send(two.id, large);
        assertThat(two.next()).isNotNull();

        int accepted = 0;
        while (accepted < 1_000 && one.data.offer(two.id, large)) {
            accepted++;
        }
        assertThat(one.data.offer(two.id, chunk(1))).isTrue();

        assertThat(accepted).as("MiB in the sender's queue and the sockets").isLessThan(HEAP >> 20);
        assertThat(two.next().getSerializedSize()).isEqualTo(chunk(1).getSerializedSize());
        assertThat(two.received.size()).isZero();
        two.setBusy(false);
        for (int i = 0; i < accepted; i++) {
            assertThat(two.next()).isNotNull();
        }
        assertThat(one.lost).isEmpty();
    }

    @Test
    void aBulkMessageStaysChargedWhileItsReceiverHoldsIt() throws Exception {
        connect(Optional.empty());
        var persisted = new CompletableFuture<Void>();
        two.connections.holdBulkUntil(persisted);
        var large = chunk(HEAP / 64);
        one.data.send(two.id, large);
        one.data.send(two.id, large);

        assertThat(two.next()).isNotNull();
        assertThat(two.received.poll(300, TimeUnit.MILLISECONDS) == null).isTrue();
        persisted.complete(null);
        assertThat(two.next()).isNotNull();
    }

    @Test
    void moreNodesNeedNoMoreThreads() throws Exception {
        connect(Optional.empty());
        var members = new ArrayList<>(List.of(one.member(), two.member()));
        // Their address is that of n2, which rejects them.
        for (int i = 3; i < 53; i++) {
            members.add(new Member(
                    new NodeId("n" + i), i, two.member().address(), two.connections.port(), NodeState.UP, 0, true));
        }
        long before = transportThreads();
        Set<String> dialed = ConcurrentHashMap.newKeySet();
        two.connections.onRejected(greeting -> dialed.add(greeting.getToNode()));
        one.health.membersChanged(members);
        Await.until("the last one was dialed", () -> dialed.contains("n52"));

        // A loop whose thread is descheduled in a task starts another one.
        assertThat(transportThreads()).isPositive().isLessThan(before + 10);
    }

    private static long transportThreads() {
        return Thread.getAllStackTraces().keySet().stream()
                .filter(thread -> thread.getName().matches("aitta-(peer|data)-.*"))
                .count();
    }

    @Test
    void theFrameOfALargeMessageSharesItsValue() throws Exception {
        byte[] value = new byte[1 << 20];
        var message = DataMessage.newBuilder()
                .setSnapshotResponse(
                        SnapshotResponse.newBuilder().setTransfer(7).setHistory(UnsafeByteOperations.unsafeWrap(value)))
                .build();
        var frame = PeerFrames.data(message);
        value[value.length / 2] = 1;

        assertThat(frame.substring(PeerFrames.HEADER_BYTES).equals(message.toByteString()))
                .isTrue();
    }

    @Test
    void bothNodesLearnOfALostConnectionAndOpenANewOne() throws Exception {
        connect(Optional.empty());

        // The receiver closes the connection instead of allocating a quarter of its heap.
        one.data.send(two.id, chunk(RANDOM.size()));

        assertThat(one.lost.poll(20, TimeUnit.SECONDS)).isEqualTo(two.id);
        assertThat(two.lost.poll(20, TimeUnit.SECONDS)).isEqualTo(one.id);
        awaitBothConnections();
    }

    @Test
    void aMessageForANodeThatIsGoneOrUnknownIsReportedAsLost() throws Exception {
        connect(Optional.empty());
        two.connections.close();
        Await.until("n2 is lost", () -> !one.health.isConnected(two.id));

        for (var node : List.of(two.id, new NodeId("n9"))) {
            one.lost.clear();
            one.data.send(node, chunk(1));
            Await.until("the loss is reported", () -> one.lost.contains(node));
        }
    }

    private void connect(Optional<NodeTls> tls) throws Exception {
        one = new End(1, tls);
        two = new End(2, tls);
        two.health.membersChanged(List.of(one.member(), two.member()));
        one.health.membersChanged(List.of(one.member(), two.member()));
        Await.until("they are connected", () -> one.health.isConnected(two.id) && two.health.isConnected(one.id));
        awaitBothConnections();
    }

    /** On a busy machine, a connection may take longer to open than a message waits for it. */
    private void awaitBothConnections() {
        for (int bytes : new int[] {1, DataConnections.MAX_SMALL_BYTES}) {
            do {
                one.lost.clear();
                one.data.send(two.id, chunk(bytes));
                Await.until("the message arrives or is lost", () -> !two.received.isEmpty() || !one.lost.isEmpty());
            } while (two.received.poll() == null);
        }
        // A message is released only after its delivery. A test that delays releases would otherwise keep these
        // charged.
        Await.until("their memory is free", () -> two.connections.incomingBytes() == 0);
    }

    private static DataMessage chunk(int bytes) {
        return DataMessage.newBuilder()
                .setSnapshotResponse(SnapshotResponse.newBuilder().setHistory(RANDOM.substring(0, bytes)))
                .build();
    }

    private static ByteString randomBytes(int count) {
        byte[] bytes = new byte[count];
        new Random(1).nextBytes(bytes);
        return UnsafeByteOperations.unsafeWrap(bytes);
    }
}
