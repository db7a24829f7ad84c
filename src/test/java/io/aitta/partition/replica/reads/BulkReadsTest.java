package io.aitta.partition.replica.reads;

import static io.aitta.partition.replica.FakePlacements.PARTITION;
import static io.aitta.partition.replica.Statuses.N1;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.Seeds;
import io.aitta.common.SlotRange;
import io.aitta.kv.Operations;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.Selection;
import io.aitta.partition.replica.FakePlacements;
import io.aitta.partition.replica.FakeReplicas;
import io.aitta.partition.replica.LocalReplica;
import io.aitta.partition.replica.ReadingNode;
import io.aitta.partition.replica.Replica;
import io.aitta.partition.replica.ReplicaRefs;
import io.aitta.partition.replica.Statuses;
import io.aitta.partition.replica.requests.CountReply;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.ScanQuery;
import io.aitta.partition.replica.requests.ScanReply;
import io.aitta.partition.routing.PartitionRouter;
import io.aitta.platform.health.FakeHealth;
import io.aitta.proto.record.v1.LockRequest;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.TurnNumber;
import io.aitta.storage.rocksdb.Entries;
import io.aitta.storage.rocksdb.ReplicaStore;
import io.aitta.storage.rocksdb.RocksStore;
import java.lang.reflect.Proxy;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Random;
import java.util.TreeSet;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Scans of a replica on the same node, with a real store. */
class BulkReadsTest {
    private static final ActorTestKit KIT = ActorTestKit.create(
            "scans",
            com.typesafe.config.ConfigFactory.parseString("""
                            pekko.actor.provider = local
                            pekko.loggers = ["org.apache.pekko.event.slf4j.Slf4jLogger"]
                            """).withFallback(com.typesafe.config.ConfigFactory.load()));

    @TempDir
    Path directory;

    /** Stands for the primary on n2, which rejects whatever it gets. */
    private final ReplicaRefs.Ref other = read -> ((Replica.Read) read).reject(ErrorReason.OVERLOADED, "n2 was asked");

    private final ReadingNode node = new ReadingNode(
            N1, PARTITION, new FakePlacements(), FakeHealth.where(Statuses.N2::equals), (partition, id) -> other, KIT);
    private final PartitionRouter router = node.router;
    private RocksStore store;
    private ReplicaStore rows;
    private LocalReplica replica;

    @BeforeEach
    void open() {
        store = RocksStore.open(directory, 8 << 20, 4 << 20);
        rows = store.replica(PARTITION);
        replica = node.hold(rows);
        FakeReplicas.publish(replica, Statuses.primary(N1, 0));
    }

    @AfterEach
    void close() {
        node.drop();
        store.close();
    }

    @AfterAll
    static void end() {
        KIT.shutdownTestKit();
    }

    @Test
    void aScanReadsOneSnapshotWhileWritesContinue() {
        set("a", "1");
        set("b", "1");
        set("c", "1");
        var first = page(query(KeySpan.ALL, null, 1, "", false));
        assertThat(keys(first)).containsExactly("a");
        assertThat(first.index()).isEqualTo(3);
        set("b", "2");
        set("bb", "2");
        delete("c");
        var rest = page(query(KeySpan.ALL, first.rows().next(), 10, first.snapshot(), false));
        assertThat(keys(rest)).containsExactly("b", "c");
        assertThat(rest.rows().rows().get(0).value().bytes()).isEqualTo("1".getBytes());
        assertThat(rest.index()).isEqualTo(3);
        assertThat(rest.rows().next()).isNull();
        assertThat(rest.snapshot()).isEmpty();
    }

    @Test
    void aScanCountsAsTheLoadOfItsReplica() {
        set("a", "1");
        replica.cost().sample(0, 1_000_000_000, SlotRange.ALL, 0.5);
        page(query(KeySpan.ALL, null, 10, "", false));
        replica.cost().sample(1_000_000_000, 1_000_000_000, SlotRange.ALL, 0.5);

        assertThat(replica.cost().nominalCores()).isPositive();
    }

    @Test
    void anyPageCanBeRequestedAgainIncludingTheLast() {
        set("a", "1");
        set("b", "1");
        set("c", "1");
        var first = page(query(KeySpan.ALL, null, 1, "", false));
        var second = query(KeySpan.ALL, first.rows().next(), 1, first.snapshot(), false);
        var next = page(second);
        var last = query(KeySpan.ALL, next.rows().next(), 10, next.snapshot(), false);
        assertThat(keys(page(last))).containsExactly("c");
        delete("c");
        assertThat(keys(page(last))).containsExactly("c");
        assertThat(keys(page(second))).containsExactly("b");
    }

    @Test
    void tagsSpansAndLimitsSelectKeys() {
        for (var key : List.of("a", "b{t}", "c{u}", "{t}d", "{t")) {
            set(key, "1");
        }
        var tagged = page(ScanQuery.of(Selection.of(KeySpan.ALL).inKeyOrder(), ScanQuery.Content.KEYS, 10, 1_000)
                .withTag(utf8("t")));
        assertThat(keys(tagged)).containsExactly("b{t}", "{t}d");
        assertThat(tagged.rows().rows().get(0).value().bytes()).isEmpty();
        assertThat(keys(page(query(new KeySpan(utf8("b"), utf8("d")), null, 10, "", false))))
                .containsExactly("b{t}", "c{u}");
    }

    @Test
    void aClosedSnapshotIsGoneAndARelaxedScanContinues() {
        set("a", "1");
        set("b", "1");
        var first = page(query(KeySpan.ALL, null, 1, "", false));
        router.release(PARTITION, first.snapshot());
        set("c", "2");
        var rejected = scan(query(KeySpan.ALL, first.rows().next(), 10, first.snapshot(), false), ReadLevel.STRONG);
        assertThat(((Rejection) rejected).reason()).isEqualTo(ErrorReason.SCAN_EXPIRED);
        assertThat(keys(page(query(KeySpan.ALL, first.rows().next(), 10, first.snapshot(), true))))
                .containsExactly("b", "c");
        for (var snapshot : List.of("n9/7", "nonsense", "/", "n1/x", "n1/-1")) {
            var gone = scan(query(KeySpan.ALL, null, 10, snapshot, false), ReadLevel.STRONG);
            assertThat(((Rejection) gone).reason()).isEqualTo(ErrorReason.SCAN_EXPIRED);
        }
    }

    @Test
    void theNumberOfSnapshotsIsLimited() {
        set("a", "1");
        set("b", "1");
        var first = page(query(KeySpan.ALL, null, 1, "", false));
        page(query(KeySpan.ALL, null, 1, "", false));
        page(query(KeySpan.ALL, null, 1, "", false));
        assertThat(scan(query(KeySpan.ALL, first.rows().next(), 1, first.snapshot(), false), ReadLevel.STRONG))
                .isInstanceOf(Rejection.class);
    }

    @Test
    void stoppingAReplicaClosesItsSnapshots() {
        set("a", "1");
        set("b", "1");
        var first = page(query(KeySpan.ALL, null, 1, "", false));
        node.drop();
        var gone = scan(query(KeySpan.ALL, first.rows().next(), 1, first.snapshot(), false), ReadLevel.STRONG);
        assertThat(((Rejection) gone).reason()).isEqualTo(ErrorReason.SCAN_EXPIRED);
    }

    @Test
    void aPageForwardedFromTheNodeOfItsSnapshotIsNotReadFromAnotherSnapshot() {
        set("a", "1");
        set("b", "1");
        String elsewhere =
                page(query(KeySpan.ALL, null, 1, "", false)).snapshot().replace("n1/", "n2/");
        var requester = KIT.<Replica.Response>createTestProbe();
        long now = System.nanoTime();
        var query = query(KeySpan.ALL, null, 1, elsewhere, false);
        node.entity()
                .tell(new Replica.Read(
                        ReadLevel.STRONG,
                        now,
                        now + TimeUnit.SECONDS.toNanos(20),
                        requester.getRef()::tell,
                        1,
                        1,
                        query));
        assertThat(requester
                        .expectMessageClass(Replica.ReadResult.class, Duration.ofSeconds(20))
                        .reply())
                .isEqualTo(SnapshotId.expired(PARTITION, elsewhere));
    }

    @Test
    void aSecondaryServesOnlyScansThatItIsFreshEnoughFor() {
        set("a", "1");
        FakeReplicas.publish(replica, Statuses.secondaryOf(Statuses.N2, 1));
        var all = query(KeySpan.ALL, null, 10, "", false);
        assertThat(scan(all, ReadLevel.EVENTUAL)).isInstanceOf(ScanReply.Page.class);
        assertThat(scan(all, new ReadLevel.Session(1))).isInstanceOf(ScanReply.Page.class);
        assertThat(scan(all, new ReadLevel.Session(2))).isInstanceOf(Rejection.class);
        assertThat(scan(all, ReadLevel.STRONG)).isInstanceOf(Rejection.class);
        assertThat(count(ReadLevel.EVENTUAL)).isInstanceOf(CountReply.Counted.class);
        assertThat(count(ReadLevel.STRONG)).isInstanceOf(Rejection.class);
    }

    @Test
    void aLeaseThatHasLapsedIsRenewedBeforeAStrongScan() {
        set("a", "1");
        FakeReplicas.publish(replica, Statuses.primary(N1, 1, System.nanoTime() - 1));
        node.onLeaseRequest = () -> FakeReplicas.publish(replica, Statuses.primary(N1, 1));
        assertThat(keys(page(query(KeySpan.ALL, null, 10, "", false)))).containsExactly("a");
    }

    @Test
    void aStrongScanIsRejectedWithoutAMajority() {
        FakeReplicas.publish(replica, Statuses.cutOff(0));
        assertThat(((Rejection) scan(query(KeySpan.ALL, null, 10, "", false), ReadLevel.STRONG)).reason())
                .isEqualTo(ErrorReason.NO_QUORUM);
    }

    @Test
    void thePrimaryIsAskedIfASecondaryIsTooStale() {
        set("a", "1");
        FakeReplicas.publish(replica, Statuses.secondaryOf(Statuses.N2, 1));
        assertThat(scan(query(KeySpan.ALL, null, 10, "", false), new ReadLevel.Eventual(1)))
                .isEqualTo(new Rejection(ErrorReason.OVERLOADED, "n2 was asked"));
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void aPrimaryThatIsDeposedWhileItTakesTheSnapshotForwardsTheScan(boolean isLeasedAtFirst) {
        set("a", "1");
        before("pin", () -> FakeReplicas.publish(replica, Statuses.secondaryOf(Statuses.N2, 1)));
        if (!isLeasedAtFirst) {
            // The replica's actor starts the scan instead of the calling thread.
            FakeReplicas.publish(replica, Statuses.primary(N1, 1, System.nanoTime() - 1));
            node.onLeaseRequest = () -> {
                node.onLeaseRequest = () -> {};
                FakeReplicas.publish(replica, Statuses.primary(N1, 1));
            };
        }
        assertThat(scan(query(KeySpan.ALL, null, 10, "", false), ReadLevel.STRONG))
                .isEqualTo(new Rejection(ErrorReason.OVERLOADED, "n2 was asked"));
    }

    /** The snapshot would have a write that has followed a transaction across partitions, and yet miss the transaction. */
    @Test
    void aScanDoesNotUseASnapshotInWhichAKeyIsLocked() {
        lockAndWriteJustBeforeEachSnapshot();
        var all = query(KeySpan.ALL, null, 10, "", false);
        assertThat(scan(all, new ReadLevel.Session(1)))
                .isEqualTo(new Rejection(ErrorReason.OVERLOADED, "n2 was asked"));
        assertThat(keys((ScanReply.Page) scan(all, ReadLevel.EVENTUAL))).containsExactly("a", "b");
    }

    @Test
    void aCountDoesNotUseASnapshotInWhichAKeyIsLocked() {
        lockAndWriteJustBeforeEachSnapshot();
        assertThat(count(new ReadLevel.Session(1))).isEqualTo(new Rejection(ErrorReason.OVERLOADED, "n2 was asked"));
        assertThat(((CountReply.Counted) count(ReadLevel.EVENTUAL)).estimate().keys())
                .isEqualTo(2);
    }

    private void lockAndWriteJustBeforeEachSnapshot() {
        set("a", "before the transaction");
        before("pin", () -> {
            var lock = LockRequest.newBuilder()
                    .setTurn(TurnNumber.newBuilder().setTerm(1).setCounter(1))
                    .addKeys(utf8("a"));
            apply(Operations.encode(Operation.newBuilder().setLock(lock), null));
            set("b", "after the transaction");
        });
        FakeReplicas.publish(replica, Statuses.secondaryOf(Statuses.N2, 1));
    }

    /** Replaces the replica by a primary whose store runs an action before each call of a method. */
    private void before(String name, Runnable action) {
        node.drop();
        replica = node.hold((ReplicaStore) Proxy.newProxyInstance(
                getClass().getClassLoader(), new Class<?>[] {ReplicaStore.class}, (store, method, arguments) -> {
                    if (method.getName().equals(name)) {
                        action.run();
                    }
                    return method.invoke(rows, arguments);
                }));
        FakeReplicas.publish(replica, Statuses.primary(N1, 2));
    }

    @Test
    void keysAreCounted() {
        set("a", "12");
        set("b", "12");
        var counted = (CountReply.Counted) count(ReadLevel.STRONG);
        assertThat(counted.estimate().keys()).isEqualTo(2);
        assertThat(counted.index()).isEqualTo(2);
    }

    /** Otherwise a session that has counted a key could then read an older replica that does not have it. */
    @Test
    void theIndexOfACountIsNotOlderThanTheCountedData() {
        set("a", "1");
        before("pin", () -> set("b", "1"));
        var counted = (CountReply.Counted) count(ReadLevel.STRONG);
        assertThat(counted.estimate().keys()).isEqualTo(2);
        assertThat(counted.index()).isEqualTo(2);
    }

    /**
     * Checks the promise of a relaxed scan, which is the weakest there is: each key that stays is returned once, and no key is
     * returned that never existed.
     */
    @Test
    void despiteWritesBetweenPagesStableKeysAreReturnedOnceAndNoKeyIsInvented() {
        Seeds.each(25, seed -> {
            var random = new Random(seed);
            remove(KeySpan.ALL);
            var staying = new TreeSet<String>();
            var ever = new HashSet<String>();
            for (int i = 0; i < 30; i++) {
                write(random, staying, ever);
            }
            var seen = new ArrayList<String>();
            ByteString after = null;
            String snapshot = "";
            do {
                var page = page(query(KeySpan.ALL, after, 1 + random.nextInt(4), snapshot, true));
                seen.addAll(keys(page));
                after = page.rows().next();
                snapshot = page.snapshot();
                for (int i = 0; i < random.nextInt(4); i++) {
                    var before = new TreeSet<>(staying);
                    write(random, staying, ever);
                    // Keys that were added or removed during the scan may be in the result or not.
                    staying.retainAll(before);
                }
                if (random.nextInt(3) == 0 && after != null) {
                    router.release(PARTITION, snapshot);
                }
            } while (after != null);
            assertThat(seen).as("seed %d", seed).doesNotHaveDuplicates().isSorted();
            assertThat(seen).as("seed %d", seed).containsAll(staying);
            assertThat(ever).as("seed %d", seed).containsAll(seen);
        });
    }

    private void write(Random random, TreeSet<String> staying, HashSet<String> ever) {
        String key = "k" + random.nextInt(60);
        if (random.nextInt(3) > 0) {
            set(key, "v" + random.nextInt());
            staying.add(key);
            ever.add(key);
        } else {
            delete(key);
            staying.remove(key);
        }
    }

    private static ScanQuery query(KeySpan span, ByteString after, int maxRows, String snapshot, boolean relaxed) {
        return ScanQuery.of(Selection.of(span).inKeyOrder(), ScanQuery.Content.VALUES, maxRows, 1_000_000)
                .withAfter(after)
                .withSnapshot(snapshot)
                .withRelaxed(relaxed);
    }

    private ScanReply.Page page(ScanQuery query) {
        return (ScanReply.Page) scan(query, ReadLevel.STRONG);
    }

    private ScanReply scan(ScanQuery query, ReadLevel level) {
        return join(router.scan(PARTITION, query, level, System.nanoTime() + TimeUnit.SECONDS.toNanos(20)));
    }

    private CountReply count(ReadLevel level) {
        return join(router.count(
                PARTITION, Selection.of(KeySpan.ALL), level, System.nanoTime() + TimeUnit.SECONDS.toNanos(20)));
    }

    private static List<String> keys(ScanReply.Page page) {
        return page.rows().rows().stream().map(row -> row.key().toStringUtf8()).toList();
    }

    private void set(String key, String value) {
        apply(Operations.set(utf8(key), utf8(value), null));
    }

    private void delete(String key) {
        apply(Operations.delete(utf8(key), null));
    }

    private void remove(KeySpan span) {
        apply(Operations.deleteRange(span, null));
    }

    private void apply(byte[] operation) {
        Entries.apply(rows, 1, List.of(operation));
    }

    private static <T> T join(CompletionStage<T> stage) {
        return stage.toCompletableFuture().orTimeout(30, TimeUnit.SECONDS).join();
    }

    private static ByteString utf8(String text) {
        return ByteString.copyFromUtf8(text);
    }
}
