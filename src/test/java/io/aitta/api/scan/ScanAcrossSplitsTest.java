package io.aitta.api.scan;

import static io.aitta.api.Requests.utf8;
import static io.aitta.partition.replica.Statuses.N1;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.typesafe.config.ConfigFactory;
import io.aitta.api.FakeTopology;
import io.aitta.api.OpenServer;
import io.aitta.api.Routing;
import io.aitta.api.TestCalls;
import io.aitta.api.keys.RequestValidator;
import io.aitta.common.PartitionId;
import io.aitta.common.Release;
import io.aitta.common.SlotRange;
import io.aitta.kv.Operations;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.RangeDigest;
import io.aitta.kv.rows.Selection;
import io.aitta.partition.replica.FakeReplicas;
import io.aitta.partition.replica.LocalReplicas;
import io.aitta.partition.replica.NodeResources;
import io.aitta.partition.replica.Statuses;
import io.aitta.partition.replica.UnaskedPartitions;
import io.aitta.partition.replica.reads.BulkReads;
import io.aitta.partition.replica.reads.ScanSettings;
import io.aitta.partition.replica.requests.BulkReply;
import io.aitta.partition.replica.requests.CountReply;
import io.aitta.partition.replica.requests.Query;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.ScanQuery;
import io.aitta.partition.replica.requests.ScanReply;
import io.aitta.proto.v1.CountRequest;
import io.aitta.proto.v1.KeyRange;
import io.aitta.proto.v1.ScanRequest;
import io.aitta.proto.v1.ScanResponse;
import io.aitta.redis.codec.ElementCodec;
import io.aitta.storage.rocksdb.Entries;
import io.aitta.storage.rocksdb.RocksStore;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.stream.IntStream;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.RepetitionInfo;
import org.junit.jupiter.api.io.TempDir;

/** Scans and counts of a real store, whose partitions split while queries are in flight. The repetition is the seed. */
class ScanAcrossSplitsTest {
    private static final ActorTestKit KIT = ActorTestKit.create(
            ConfigFactory.parseString("pekko.actor.provider = local").withFallback(ConfigFactory.load()));
    private static final Duration DEADLINE = Duration.ofSeconds(20);
    private static final List<String> KEYS = IntStream.range(0, 200)
            .mapToObj(i -> i % 4 == 0 ? "k" + i + "{foo}" : i % 4 == 1 ? "{bar}" + i : "k" + i)
            .sorted()
            .toList();

    private static RocksStore store;

    @BeforeAll
    static void open(@TempDir Path directory) {
        store = RocksStore.open(directory, 8 << 20, 16 << 20);
    }

    @AfterAll
    static void close() {
        KIT.shutdownTestKit();
        store.close();
    }

    @RepeatedTest(8)
    void aScanReturnsEveryKeyOnce(RepetitionInfo seed) {
        assertThat(new Table(seed).keys(ScanRequest.newBuilder())).containsExactlyInAnyOrderElementsOf(KEYS);
    }

    @RepeatedTest(8)
    void anOrderedScanReturnsEveryKeyInOrder(RepetitionInfo seed) {
        assertThat(new Table(seed).keys(ScanRequest.newBuilder().setOrdered(true)))
                .isEqualTo(KEYS);
    }

    @RepeatedTest(4)
    void aReverseScanReturnsEveryKeyInDescendingOrder(RepetitionInfo seed) {
        assertThat(new Table(seed).keys(ScanRequest.newBuilder().setReverse(true)))
                .isEqualTo(KEYS.reversed());
    }

    @RepeatedTest(8)
    void theConditionsOfThePagesDivideTheRange(RepetitionInfo seed) {
        boolean reverse = seed.getCurrentRepetition() % 2 == 0;
        var range = List.of(
                        KeyRange.newBuilder(),
                        KeyRange.newBuilder()
                                .setPrefix(utf8("k1"))
                                .setStart(utf8("k11"))
                                .setEnd(utf8("k19")),
                        KeyRange.newBuilder().setTag(utf8("foo")),
                        KeyRange.newBuilder().setPrefix(utf8("nothing")))
                .get((seed.getCurrentRepetition() - 1) / 2)
                .build();
        var table = new Table(seed);
        var pages = table.pages(
                ScanRequest.newBuilder().setRange(range).setReverse(reverse).setWithCondition(true));

        var start = range.getStart();
        for (var page : reverse ? pages.reversed() : pages) {
            var condition = page.getUnchanged().getRangeCondition();
            var part = condition.getRange();
            assertThat(part)
                    .isEqualTo(range.toBuilder()
                            .setStart(start)
                            .setEnd(part.getEnd())
                            .build());
            var span = KeySpan.ofPrefix(part.getPrefix()).intersection(new KeySpan(part.getStart(), part.getEnd()));
            assertThat(page.getEntriesList())
                    .extracting(entry -> entry.getKey().toStringUtf8())
                    .containsExactlyInAnyOrderElementsOf(KEYS.stream()
                            .filter(key ->
                                    span.contains(utf8(key)) && (part.getTag().isEmpty() || key.endsWith("{foo}")))
                            .toList());
            var digest = new RangeDigest();
            page.getEntriesList().forEach(entry -> digest.add(entry.getKey(), entry.getVersion()));
            assertThat(condition.getDigest()).isEqualTo(digest.bytes());
            start = part.getEnd();
        }
        assertThat(start).isEqualTo(range.getEnd());
        assertThat(table.reads.openScans()).isZero();
    }

    /** These partitions ignore the release of a snapshot. */
    @RepeatedTest(2)
    void aScanThatEndsAtItsLimitLeavesNoSnapshotToRelease(RepetitionInfo seed) {
        var table = new Table(seed);
        var tagged = KeyRange.newBuilder().setTag(utf8("foo"));
        assertThat(table.pages(ScanRequest.newBuilder().setRange(tagged).setEndsAtLimit(true)))
                .hasSize(1);
        assertThat(table.reads.openScans()).isZero();
    }

    @RepeatedTest(8)
    void aTagScanFollowsItsSlot(RepetitionInfo seed) {
        var tagged = KeyRange.newBuilder().setTag(ByteString.copyFromUtf8("foo"));
        assertThat(new Table(seed).keys(ScanRequest.newBuilder().setRange(tagged)))
                .isEqualTo(KEYS.stream().filter(key -> key.endsWith("{foo}")).toList());
    }

    @RepeatedTest(8)
    void aCountHasEveryKeyOnce(RepetitionInfo seed) {
        var table = new Table(seed);
        var ranges = new RangeService(
                table, table.routing, new RequestValidator(OpenServer.LIMITS), OpenServer.fakeCommands());
        for (int i = 0; i < 4; i++) {
            var count = ranges.count(
                    CountRequest.newBuilder()
                            .setTable(table.name)
                            .setExact(i % 2 == 0)
                            .build(),
                    TestCalls.within(DEADLINE));
            var counted = count.toCompletableFuture().join();
            assertThat(counted.getKeys()).isEqualTo(KEYS.size());
            assertThat(counted.getBytes()).isEqualTo(2L * String.join("", KEYS).length());
        }
    }

    private static final class Table extends UnaskedPartitions {
        final String name = "t" + store.partitions().size();
        final FakeTopology topology = new FakeTopology();
        final Routing routing = new Routing(topology);
        final NodeResources resources = FakeReplicas.node();
        final LocalReplicas replicas = resources.replicas();
        final BulkReads reads = FakeReplicas.bulkReads(resources, new ScanSettings(DEADLINE, 100), KIT.system());
        final ArrayDeque<Runnable> unappliedSplits = new ArrayDeque<>();
        final Random random;
        final boolean losesSnapshots;

        Table(RepetitionInfo seed) {
            random = new Random(seed.getCurrentRepetition());
            losesSnapshots = seed.getCurrentRepetition() % 2 == 0;
            topology.publish(FakeTopology.of(10, name, 1).toBuilder()
                    .setClusterVersion(Release.CURRENT.maxVersion())
                    .build());
            var sets = KEYS.stream().map(ByteString::copyFromUtf8).map(key -> Operations.set(key, key, null));
            Entries.apply(store.replica(id(0)), 1, sets.toList());
            start(id(0));
        }

        List<String> keys(ScanRequest.Builder request) {
            return pages(request).stream()
                    .flatMap(page -> page.getEntriesList().stream())
                    .map(entry -> entry.getKey().toStringUtf8())
                    .toList();
        }

        List<ScanResponse> pages(ScanRequest.Builder request) {
            var scans = new ScanService(this, routing, OpenServer.LIMITS, ElementCodec.ALL_TYPES);
            var pages = new ArrayList<ScanResponse>();
            do {
                request.setTable(name).setLimit(random.nextInt(1, 30));
                var page = scans.scanPage(request.build(), TestCalls.within(DEADLINE))
                        .toCompletableFuture()
                        .join();
                assertThat(page.getEntriesList()).hasSizeLessThanOrEqualTo((int) request.getLimit());
                pages.add(page);
                request.setCursor(page.getCursor());
            } while (!request.getCursor().isEmpty());
            return pages;
        }

        @Override
        public long nowMillis() {
            return 1;
        }

        @Override
        public CompletionStage<ScanReply> scan(PartitionId partition, ScanQuery query, ReadLevel level, long deadline) {
            return serve(partition, losesSnapshots ? query.withSnapshot("") : query, deadline)
                    .thenApply(ScanReply.class::cast);
        }

        @Override
        public CompletionStage<CountReply> count(
                PartitionId partition, Selection keys, ReadLevel level, long deadline) {
            return serve(partition, new Query.Count(keys), deadline).thenApply(CountReply.class::cast);
        }

        private synchronized CompletionStage<BulkReply> serve(PartitionId partition, Query query, long deadline) {
            if (random.nextInt(3) == 0 && topology.current().getPartitionsCount() < 8) {
                split(partition.partition());
            }
            while (!unappliedSplits.isEmpty() && (replicas.get(partition) == null || random.nextBoolean())) {
                unappliedSplits.remove().run();
            }
            var reply = new CompletableFuture<BulkReply>();
            assertThat(reads.tryStart(
                            replicas.get(partition),
                            query,
                            ReadLevel.EVENTUAL,
                            deadline,
                            found -> reply.complete(found.orElse(null))))
                    .isTrue();
            return reply;
        }

        /** Changes the topology now, and the store later. */
        private void split(int parent) {
            var next = topology.current().toBuilder();
            int child = next.getPartitionsCount();
            var whole = next.getPartitions(parent);
            var upper = new SlotRange((whole.getFirstSlot() + whole.getLastSlot() + 1) / 2, whole.getLastSlot());
            next.setPartitions(parent, whole.toBuilder().setLastSlot(upper.first() - 1))
                    .addPartitions(whole.toBuilder()
                            .setPartition(child)
                            .setParent(parent)
                            .setFirstSlot(upper.first()))
                    .setEpoch(next.getEpoch() + 1)
                    .getTablesBuilder(0)
                    .setPartitions(child + 1);
            topology.publish(next.build());
            unappliedSplits.add(() -> {
                Entries.split(store.replica(id(parent)), child, upper);
                start(id(child));
            });
        }

        private void start(PartitionId partition) {
            FakeReplicas.publish(
                    FakeReplicas.add(resources, N1, partition, null, store.replica(partition)),
                    Statuses.primary(N1, 0));
        }

        private PartitionId id(int partition) {
            return new PartitionId(name, 1, partition);
        }
    }
}
