package io.aitta.partition.replica.reads;

import static io.aitta.partition.replica.FakePlacements.PARTITION;
import static io.aitta.partition.replica.Statuses.N1;
import static io.aitta.partition.replica.Statuses.N2;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.typesafe.config.Config;
import com.typesafe.config.ConfigFactory;
import io.aitta.common.NodeId;
import io.aitta.kv.Operations;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.Selection;
import io.aitta.partition.replica.FakePlacements;
import io.aitta.partition.replica.FakeReplicas;
import io.aitta.partition.replica.LocalReplicas;
import io.aitta.partition.replica.ReadingNode;
import io.aitta.partition.replica.Statuses;
import io.aitta.partition.replica.remote.RequestTransport;
import io.aitta.partition.replica.requests.CountReply;
import io.aitta.partition.replica.requests.Placements;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.ScanQuery;
import io.aitta.partition.replica.requests.ScanReply;
import io.aitta.partition.routing.PartitionRouter;
import io.aitta.platform.health.HealthMonitor;
import io.aitta.platform.health.LiveHealth;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.storage.rocksdb.Entries;
import io.aitta.storage.rocksdb.ReplicaStore;
import io.aitta.storage.rocksdb.ReplicaStore.Row;
import io.aitta.storage.rocksdb.RocksStore;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.cluster.typed.Cluster;
import org.apache.pekko.cluster.typed.Join;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Node n1 has no replica of the partition, so it scans the one on n2. The messages are those of real nodes, over loopback. */
class ScanBetweenNodesTest {
    private static final int LARGEST_VALUE = 512 << 10;

    @TempDir
    static Path directory;

    private static LiveHealth portOfN1;
    private static LiveHealth portOfN2;
    private static ActorTestKit asking;
    private static ActorTestKit holding;
    private static RocksStore store;
    private static ReplicaStore rows;
    private static PartitionRouter router;

    @BeforeAll
    static void start() {
        portOfN1 = new LiveHealth(N1);
        portOfN2 = new LiveHealth(N2);
        asking = ActorTestKit.create("scans", config(portOfN1));
        holding = ActorTestKit.create("scans", config(portOfN2));
        store = RocksStore.open(directory, 8 << 20, 4 << 20);
        rows = store.replica(PARTITION);
        var placements = new FakePlacements();
        placements.elsewhere = true;
        FakeReplicas.publish(connected(N2, portOfN2, holding, placements).node().hold(rows), Statuses.primary(N2, 0));
        var asker = connected(N1, portOfN1, asking, placements);
        var knownToN1 = asker.health();
        router = asker.node().router;
        var seed = Cluster.get(holding.system()).selfMember().address();
        Cluster.get(holding.system()).manager().tell(new Join(seed));
        Cluster.get(asking.system()).manager().tell(new Join(seed));
        asking.createTestProbe().awaitAssert(Duration.ofSeconds(60), Duration.ofMillis(50), () -> {
            assertThat(knownToN1.isReachable(N2)).isTrue();
            return null;
        });
    }

    private record End(ReadingNode node, HealthMonitor health) {}

    private static End connected(NodeId id, LiveHealth port, ActorTestKit kit, Placements placements) {
        var health = port.monitor(kit, Optional::empty);
        var self = new AtomicReference<ReadingNode>();
        var requests = new RequestTransport(
                port.connections.data(health, Runnable::run),
                new LocalReplicas(),
                new NodeClock(),
                (partition, request) -> self.get().entity().tell(request));
        var node = new ReadingNode(id, PARTITION, placements, health, requests, kit);
        self.set(node);
        requests.start(node.router.responses(), node.router::connectionLost);
        port.connections.start(LiveHealth.UNREGISTERED, health, batch -> {});
        return new End(node, health);
    }

    @AfterAll
    static void stop() {
        portOfN1.close();
        portOfN2.close();
        asking.shutdownTestKit();
        holding.shutdownTestKit();
        store.close();
    }

    @BeforeEach
    void empty() {
        apply(Operations.deleteRange(KeySpan.ALL, null));
    }

    @Test
    void pagesComeFromOneSnapshotOnTheRemoteNode() {
        set("a", "1");
        set("b{t}", "1");
        set("c", "1");
        var first = page(query(null, 1, ""));
        assertThat(keys(first)).containsExactly("a");
        assertThat(first.snapshot()).startsWith("n2/");
        set("b{t}", "2");
        set("bb", "2");
        var query = query(first.rows().next(), 10, first.snapshot());
        var rest = page(query);
        assertThat(keys(rest)).containsExactly("b{t}", "c");
        assertThat(rest.rows().rows().get(0).value().bytes()).isEqualTo("1".getBytes());
        assertThat(rest.index()).isEqualTo(first.index());
        assertThat(rest.rows().next()).isNull();
        assertThat(keys(page(query))).as("the last page once more").containsExactly("b{t}", "c");
        var tagged = ScanQuery.of(Selection.of(KeySpan.ALL).inKeyOrder(), ScanQuery.Content.KEYS, 10, 1_000)
                .withTag(utf8("t"));
        assertThat(keys(page(tagged))).containsExactly("b{t}");
    }

    @Test
    void theLargestPageArrives() {
        var small = new ArrayList<byte[]>();
        for (int i = 0; i < BulkReads.MAX_ROWS - 1; i++) {
            // Together, these rows are slightly smaller than a page may be, so that one more row fits.
            small.add(Operations.set(utf8(String.format("k%010d", i)), ByteString.copyFrom(new byte[85]), null));
        }
        // The changes of one log entry must fit into a message.
        int half = small.size() / 2;
        apply(small.subList(0, half).toArray(byte[][]::new));
        apply(small.subList(half, small.size()).toArray(byte[][]::new));
        byte[] large = new byte[LARGEST_VALUE];
        large[LARGEST_VALUE - 1] = 1;
        apply(Operations.set(utf8("l"), ByteString.copyFrom(large), null));
        set("m", "after it");

        var page = page(query(null, Integer.MAX_VALUE, ""));
        assertThat(page.rows().rows()).hasSize(BulkReads.MAX_ROWS);
        assertThat(bytes(page)).isGreaterThan(BulkReads.MAX_BYTES - 200 + LARGEST_VALUE);
        assertThat(page.rows().rows().get(BulkReads.MAX_ROWS - 1).value().bytes())
                .isEqualTo(large);
        assertThat(keys(page(query(page.rows().next(), 10, page.snapshot())))).containsExactly("m");
    }

    @Test
    void aSnapshotThatIsClosedHereIsGoneOnTheRemoteNode() {
        set("a", "1");
        set("b", "1");
        var first = page(query(null, 1, ""));
        router.release(PARTITION, first.snapshot());
        var rejected = (Rejection) scan(query(first.rows().next(), 1, first.snapshot()));
        assertThat(rejected.reason()).isEqualTo(ErrorReason.SCAN_EXPIRED);
    }

    @Test
    void keysAreCountedOnTheRemoteNode() {
        set("a", "1");
        set("b", "1");
        var counted = (CountReply.Counted)
                join(router.count(PARTITION, Selection.of(KeySpan.ofPrefix(utf8("b"))), ReadLevel.STRONG, deadline()));
        assertThat(counted.estimate().keys()).isEqualTo(1);
    }

    private static Config config(LiveHealth port) {
        return port.roles()
                .withFallback(ConfigFactory.parseResources("cluster-in-a-test.conf"))
                .withFallback(ConfigFactory.load());
    }

    private static ScanQuery query(ByteString after, int maxRows, String snapshot) {
        return ScanQuery.of(
                        Selection.of(KeySpan.ALL).inKeyOrder(), ScanQuery.Content.VALUES, maxRows, Integer.MAX_VALUE)
                .withAfter(after)
                .withSnapshot(snapshot);
    }

    private static ScanReply.Page page(ScanQuery query) {
        return (ScanReply.Page) scan(query);
    }

    private static ScanReply scan(ScanQuery query) {
        return join(router.scan(PARTITION, query, ReadLevel.STRONG, deadline()));
    }

    private static long deadline() {
        return System.nanoTime() + TimeUnit.SECONDS.toNanos(20);
    }

    private static <T> T join(CompletionStage<T> stage) {
        return stage.toCompletableFuture().orTimeout(30, TimeUnit.SECONDS).join();
    }

    private static List<String> keys(ScanReply.Page page) {
        return page.rows().rows().stream().map(row -> row.key().toStringUtf8()).toList();
    }

    private static long bytes(ScanReply.Page page) {
        return page.rows().rows().stream()
                .mapToLong(ScanBetweenNodesTest::bytes)
                .sum();
    }

    private static long bytes(Row row) {
        return row.key().size() + row.value().bytes().length;
    }

    private static void set(String key, String value) {
        apply(Operations.set(utf8(key), utf8(value), null));
    }

    private static void apply(byte[]... operations) {
        Entries.apply(rows, 1, List.of(operations));
    }

    private static ByteString utf8(String text) {
        return ByteString.copyFromUtf8(text);
    }
}
