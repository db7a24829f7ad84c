package io.aitta.tools.transfer.load;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.common.collect.Lists;
import com.google.common.reflect.Reflection;
import com.google.common.util.concurrent.Futures;
import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.SingleNodeFixture;
import io.aitta.client.AittaTable;
import io.aitta.client.KeyRange;
import io.aitta.client.ScanOptions;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.RowLayout;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.AppendRunRequest;
import io.aitta.proto.v1.BeginLoadRequest;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.DigestRowsResponse;
import io.aitta.proto.v1.GetRequest;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.LoadMode;
import io.aitta.proto.v1.MultiGetRequest;
import io.aitta.proto.v1.ScanRequest;
import io.aitta.proto.v1.SetRequest;
import io.aitta.proto.v1.TableOptions;
import io.aitta.proto.v1.WatchRequest;
import io.aitta.tools.cli.Shell;
import io.aitta.tools.cli.keys.EveryType;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import java.io.IOException;
import java.lang.reflect.InvocationTargetException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BinaryOperator;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Loads into the Redis database 7 of a real node. The database has two partitions, and the keys a and b are in different ones. */
@Tag("slow")
@Timeout(300)
class LoadTest extends SingleNodeFixture {
    private static final String TABLE = "7";

    private final Shell shell = new Shell(endpoints());
    private final EveryType redis = new EveryType(aitta.redisAddress());
    private final AittaTable table = aitta.client().table(TABLE).withDeadline(Duration.ofSeconds(30));
    private final LoadTarget node = LoadTarget.of(aitta.client());

    /** Without the Java client, which would hide errors by its retries. */
    private final ManagedChannel channel = Grpc.newChannelBuilder(endpoints(), InsecureChannelCredentials.create())
            .build();

    private final KvGrpc.KvBlockingStub stub = KvGrpc.newBlockingStub(channel);

    @BeforeEach
    void split() {
        redis.run("SELECT " + TABLE);
        splitTable(TABLE, 2);
        redis.run("MSET a 1 b 2");
    }

    @AfterEach
    void close() {
        redis.close();
        channel.shutdownNow();
        shell.runLine("table cancel-load 7");
    }

    @Test
    void aMergeServesReadsAndKeepsKeysOptionsAndVersionsAlthoughItIsKilled() {
        redis.fill();
        long version = table.set("version", "1").await();
        alterTable(TABLE, TableOptions.newBuilder().setMaxValueBytes(100).setDefaultTimeToLiveMillis(36_000_000));
        var options = node.describe(TABLE).getTable().getOptions();
        var before = redis.content();

        begin(LoadMode.LOAD_MODE_MERGE, node).merge();

        for (String write : List.of("SET a 0", "MSET a 0 b 0", "BLPOP list 1", "FLUSHDB", "EXPIRE a 5")) {
            assertThatThrownBy(() -> redis.run(write), write).hasMessageStartingWith("LOADING");
        }
        assertThat(redis.content()).isEqualTo(before);
        assertThat(redis.run("EVAL return(redis.call('mget','a','b')) 2 a b")).hasToString("[1, 2]");
        assertThat(shell.runLine("check").out()).contains("table '7' has an unfinished merge", "rejects writes");

        assertThat(run("table merge 7 --yes")).startsWith("table 7 has 1 partition: copied " + before.size() + " keys");
        assertThat(run("table merge 7")).contains("1 partition already");
        assertThat(redis.content()).isEqualTo(before);
        assertThat(node.describe(TABLE).getTable().getOptions()).isEqualTo(options);
        assertThat(table.get("version").await().orElseThrow().version()).isEqualTo(version);
        assertThat(table.set("version", "2").await()).isGreaterThan(version);
        redis.run("FT.CREATE index PREFIX 1 doc SCHEMA t TAG");
        redis.run("HSET doc t x");
        assertThat(redis.run("FT.SEARCH index @t:{x} NOCONTENT")).hasToString("[1, doc]");
    }

    @Test
    void aMergeIntoSeveralPartitionsKeepsAllKeysAlthoughTheOldRangesDiffer() {
        redis.fill();
        IntStream.range(0, 200).forEach(i -> redis.run("SET key-" + i + " " + i));
        splitTable(TABLE, 4);
        var before = redis.content();
        var intoThree = request(LoadMode.LOAD_MODE_MERGE).setPartitions(3).build();
        TableLoader.begin(node, intoThree, new TableLoader.Listener() {}, () -> false)
                .merge();

        assertThat(shell.runLine("table merge 7 --partitions 2 --yes").err()).contains("unfinished merge");
        assertThat(run("table merge 7 --partitions 3 --yes"))
                .startsWith("table 7 has 3 partitions: copied " + before.size() + " keys");
        assertThat(redis.content()).isEqualTo(before);
        redis.run("MSET a 3 b 4");
        assertThat(redis.run("MGET a b")).hasToString("[3, 4]");
        assertThat(run("table merge 7 --partitions 8")).contains("3 partitions already");
        assertThat(shell.runLine("table merge 7 --partitions 0").err()).contains("at least 1");
        assertThatThrownBy(() -> node.begin(
                        request(LoadMode.LOAD_MODE_MERGE).setPartitions(4).build()))
                .hasMessageContaining("1 to 3 partitions, not 4");
    }

    @Test
    void blockedCommandsContinueInTheNextGeneration() throws Exception {
        redis.run("XGROUP CREATE stream workers $ MKSTREAM");
        var threads = Executors.newCachedThreadPool();
        var replies = Stream.of(
                        "BLPOP jobs 0",
                        "BLMOVE {a}from {b}to LEFT LEFT 0",
                        "BZPOPMIN {a}scores {b}scores 0",
                        "XREAD BLOCK 0 STREAMS stream $",
                        "XREADGROUP GROUP workers ann BLOCK 0 STREAMS stream >")
                .map(command -> threads.submit(() -> {
                    try (var worker = connect()) {
                        return worker.run(command).toString();
                    }
                }))
                .toList();
        threads.shutdown();
        Await.until(
                "the workers block", () -> redis.run("INFO clients").toString().contains("blocked_clients:5"));

        run("table merge 7 --yes");
        Stream.of("RPUSH jobs j", "RPUSH {a}from m", "ZADD {b}scores 1 z", "XADD stream 1-1 f v")
                .forEach(redis::run);

        assertThat(Lists.transform(replies, Futures::getUnchecked))
                .containsExactly(
                        "[jobs, j]",
                        "m",
                        "[{b}scores, z, 1]",
                        "[[stream, [[1-1, [f, v]]]]]",
                        "[[stream, [[1-1, [f, v]]]]]");
    }

    @Test
    void requestsOfEveryKindWaitForASwitchAndWritesAreAppliedOnce() throws IOException {
        var key = ByteString.copyFromUtf8("a");
        var clients = new ArrayList<Consumer<EveryType>>();
        Stream.of("MGET a b", "EVAL_RO return(redis.call('get','a')) 1 a", "SCAN 0", "KEYS a", "DBSIZE", "RANDOMKEY")
                .forEach(read -> clients.add(client -> client.run(read)));
        clients.add(client -> Stream.of("MULTI", "GET a", "EXEC").forEach(client::run));
        clients.add(client ->
                stub.get(GetRequest.newBuilder().setTable(TABLE).setKey(key).build()));
        clients.add(client -> stub.scan(
                        ScanRequest.newBuilder().setTable(TABLE).setLimit(1).build())
                .forEachRemaining(page -> {}));
        clients.add(client -> assertThat(stub.multiGet(MultiGetRequest.newBuilder()
                                .setTable(TABLE)
                                .addKeys(key)
                                .build())
                        .getReads(0)
                        .hasError())
                .isFalse());
        clients.add(client ->
                stub.set(SetRequest.newBuilder().setTable(TABLE).setKey(key).build()));
        var last = new AtomicLong();
        clients.add(client -> assertThat((long) client.run("INCR counter"))
                .as("the counter begins again in each generation")
                .satisfies(count -> assertThat(count).isIn(1L, last.getAndSet(count) + 1)));

        var isDone = new AtomicBoolean();
        var threads = Executors.newCachedThreadPool();
        var running = clients.stream()
                .map(request -> threads.submit(() -> {
                    try (var client = connect()) {
                        do {
                            request.accept(client);
                        } while (!isDone.get());
                    }
                }))
                .toList();
        threads.shutdown();
        try {
            for (int i = 0; i < 2; i++) {
                var loader = begin(LoadMode.LOAD_MODE_OVERWRITE, node);
                loader.fill(keys(loader, 2, "x"));
                loader.finish(List.of());
            }
        } finally {
            isDone.set(true);
        }
        running.forEach(Futures::getUnchecked);
    }

    @Test
    void aFlushAllThatAMergeRejectsHasFlushedNoDatabase() {
        var other = aitta.client().table("default");
        other.set("kept", "1").await();
        begin(LoadMode.LOAD_MODE_MERGE, node).merge();

        assertThatThrownBy(() -> redis.run("FLUSHALL")).hasMessageStartingWith("LOADING");
        assertThat(other.get("kept").await()).isPresent();
    }

    @Test
    void aScanAndAWatchAreToldThatTheTableWasReplaced() {
        var scan = ScanRequest.newBuilder().setTable(TABLE).setLimit(1);
        scan.setCursor(stub.scanPage(scan.build()).getCursor());
        var events = stub.watch(WatchRequest.newBuilder().setTable(TABLE).build());
        events.next();

        run("table merge 7 --yes");

        assertThatThrownBy(() -> stub.scanPage(scan.build())).hasMessageContaining("was replaced by");
        assertThatThrownBy(() -> events.forEachRemaining(event -> {})).hasMessageContaining("was replaced by");
        assertThat(node.describe(TABLE).getTable().getFormerPartitions()).isEqualTo(2);
    }

    @Test
    void redisClientsAreToldToRetryIfTheySelectADatabaseThatIsBeingLoaded() {
        TableLoader.begin(
                node,
                request(LoadMode.LOAD_MODE_IF_EMPTY)
                        .setTable("8")
                        .setReplacesEpoch(0)
                        .setDefinition(CreateTableRequest.newBuilder().setSinglePartition(true))
                        .build(),
                new TableLoader.Listener() {},
                () -> false);
        assertThatThrownBy(() -> redis.run("SELECT 8")).hasMessageStartingWith("LOADING");
        run("table cancel-load 8");
        redis.run("SELECT 8");
    }

    @Test
    void aRunThatExpandsBeyondTheRequestLimitIsRejectedBeforeItIsDecompressed() {
        var load = begin(LoadMode.LOAD_MODE_OVERWRITE, node).load();
        int length = node.describe(TABLE).getLimits().getRequestBytes() + (2 << 20);
        var run = ByteBuffer.allocate(length / 200).putInt(0, length);
        var request = AppendRunRequest.newBuilder()
                .setTable(TABLE)
                .setGeneration(load.getTable().getCreatedEpoch())
                .setRun(ByteString.copyFrom(run));

        assertThatThrownBy(() -> node.append(request.build())).hasMessageContaining("a run expands to " + length);
    }

    @Test
    void aCancelledMergeEndsItsPauseAndCannotSwitchLater() {
        var merge = begin(LoadMode.LOAD_MODE_MERGE, node);
        merge.merge();

        run("table cancel-load 7");
        redis.run("MSET a 3 b 4");

        assertThatThrownBy(() -> merge.finish(List.of())).hasMessageContaining("was cancelled");
        run("table merge 7 --yes");
        splitTable(TABLE, 2);
        redis.run("MSET a 5 c 6");
        assertThat(redis.run("MGET a b c")).hasToString("[5, 4, 6]");
    }

    @Test
    void theOldTableServesUntilTheSwitchAndAnInterruptedLoadResumesAfterItsLastRow() throws IOException {
        var sentRuns = new AtomicInteger();
        var counting = intercepted((request, response) -> {
            if (request instanceof AppendRunRequest append
                    && !append.getRun().isEmpty()
                    && append.getAfter().getRows() == 0) {
                sentRuns.incrementAndGet();
            }
            return response;
        });
        var first = TableLoader.begin(
                counting,
                request(LoadMode.LOAD_MODE_OVERWRITE)
                        .setDefinition(CreateTableRequest.newBuilder()
                                .setSinglePartition(true)
                                .setOptions(TableOptions.newBuilder().setOrderedIndex(true)))
                        .build(),
                new TableLoader.Listener() {},
                () -> sentRuns.get() > 0);
        assertThatThrownBy(() -> first.fill(keys(first, 1_000, "x"))).hasMessageContaining("was stopped");
        long version = table.set("key-1", "old").await();

        var changed = begin(LoadMode.LOAD_MODE_OVERWRITE, counting);
        assertThatThrownBy(() -> changed.fill(keys(changed, 1_000, "y"))).hasMessageContaining("the data differs");
        var second = begin(LoadMode.LOAD_MODE_OVERWRITE, counting);
        assertThat(second.fill(keys(second, 1_000, "x")).getKeys()).isEqualTo(1_000);
        assertThat(sentRuns).as("runs that begin with the first row").hasValue(1);
        assertThat(redis.run("MGET a key-1")).hasToString("[1, old]");

        assertThatThrownBy(() -> second.finish(List.of(words("FT.CREATE index SCHEMA t NONSENSE"))))
                .hasMessageContaining("field");
        assertThat(redis.run("INCR a")).isEqualTo(2L);
        second.finish(List.of(words("FT.CREATE index SCHEMA t TAG")));

        assertThat(redis.run("DBSIZE")).isEqualTo(1_000L);
        assertThat(redis.run("FT._LIST")).hasToString("[index]");
        assertThat(table.get("key-1").await().orElseThrow().version()).isGreaterThan(version);
        try (var scan = table.scan(KeyRange.all(), ScanOptions.DEFAULT.ordered().keysOnly())) {
            assertThat(scan.stream()).hasSize(1_000);
        }
    }

    @Test
    void aLoadIntoAnEmptyTableDeletesNoKeyThatArrivesMeanwhile() throws IOException {
        redis.run("DEL a b");
        var loader = begin(LoadMode.LOAD_MODE_IF_EMPTY, node);
        loader.fill(keys(loader, 10, "x"));
        redis.run("SET b 1");

        assertThatThrownBy(() -> loader.finish(List.of())).hasMessageContaining("has keys");

        assertThat(redis.run("GETDEL b")).isEqualTo("1");
        loader.finish(List.of());
        redis.run("MSET a 1 b 2");
        assertThat(redis.run("DBSIZE")).isEqualTo(12L);
    }

    @Test
    void aRunThatOvertakesTheRunBeforeItIsSentAgain() throws IOException {
        var hasOvertaken = new CountDownLatch(1);
        var reordering = Reflection.newProxy(LoadTarget.class, (proxy, method, arguments) -> {
            boolean isRun = arguments[0] instanceof AppendRunRequest append
                    && !append.getRun().isEmpty();
            if (isRun && ((AppendRunRequest) arguments[0]).getAfter().getRows() == 0) {
                hasOvertaken.await();
            }
            Object response = method.invoke(node, arguments);
            if (isRun) {
                hasOvertaken.countDown();
            }
            return response;
        });
        var loader = begin(LoadMode.LOAD_MODE_OVERWRITE, reordering);

        assertThat(loader.fill(keys(loader, 1_000, "x")).getKeys()).isEqualTo(1_000);
    }

    @Test
    void aWrongDigestCancelsTheLoad() {
        var corrupt = intercepted((request, response) -> response instanceof DigestRowsResponse page
                ? page.toBuilder()
                        .setTotals(page.getTotals().toBuilder().setDigest(1))
                        .build()
                : response);

        assertThatThrownBy(() -> begin(LoadMode.LOAD_MODE_MERGE, corrupt).merge())
                .hasMessageContainingAll("was cancelled", "digest 1");

        assertThat(redis.run("INCR a")).isEqualTo(2L);
    }

    @Test
    void rejectsALoadWithoutSpaceASecondLoadAndAMalformedRun() {
        assertThatThrownBy(() -> node.begin(request(LoadMode.LOAD_MODE_OVERWRITE)
                        .setEstimatedBytes(1L << 60)
                        .build()))
                .hasMessageContaining("Nothing was changed");
        var loader = begin(LoadMode.LOAD_MODE_OVERWRITE, node);

        assertThat(shell.runLine("table merge 7 --yes").err()).contains("aitta table cancel-load 7");
        assertThatThrownBy(
                        () -> loader.fill((slots, sink) -> keys(loader, 10, "x").write(SlotRange.ALL, sink)))
                .hasMessageContaining("belongs to another partition");
    }

    private EveryType connect() {
        var client = new EveryType(aitta.redisAddress());
        client.run("SELECT " + TABLE);
        return client;
    }

    private BeginLoadRequest.Builder request(LoadMode mode) {
        String name = mode == LoadMode.LOAD_MODE_MERGE ? "merge" : "test";
        return BeginLoadRequest.newBuilder()
                .setTable(TABLE)
                .setMode(mode)
                .setDescription(name)
                .setSource(name)
                .setReplacesEpoch(node.describe(TABLE).getTable().getCreatedEpoch());
    }

    private TableLoader begin(LoadMode mode, LoadTarget target) {
        return TableLoader.begin(target, request(mode).build(), new TableLoader.Listener() {}, () -> false);
    }

    /** The node, with a function that gets each request and may replace its response. */
    private LoadTarget intercepted(BinaryOperator<Object> respond) {
        return Reflection.newProxy(LoadTarget.class, (proxy, method, arguments) -> {
            try {
                return respond.apply(arguments[0], method.invoke(node, arguments));
            } catch (InvocationTargetException failure) {
                throw failure.getCause();
            }
        });
    }

    /** The keys key-0, key-1 and so on, with values of 10 KB. */
    private static TableLoader.Source keys(TableLoader loader, int count, String letter) {
        byte[] row = StoredValue.newBuilder()
                .setValue(ByteString.copyFromUtf8(letter.repeat(10_000)))
                .setVersion(loader.load().getVersion())
                .build()
                .toByteArray();
        return (slots, sink) -> IntStream.range(0, count)
                .mapToObj(i -> ByteString.copyFromUtf8("key-" + i))
                .filter(key -> slots.contains(KeyHash.slotOf(key.toByteArray())))
                .map(RowLayout::value)
                .sorted(Arrays::compareUnsigned)
                .forEach(key -> sink.put(key, row));
    }

    private static List<ByteString> words(String command) {
        return Stream.of(command.split(" ")).map(ByteString::copyFromUtf8).toList();
    }

    private String run(String line) {
        var result = shell.runLine("--timeout 60s " + line);
        assertThat(result.status())
                .as("%s: %s%s", line, result.out(), result.err())
                .isZero();
        return result.out();
    }
}
