package io.aitta.transfer.load;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.common.reflect.Reflection;
import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.SingleNodeFixture;
import io.aitta.cli.Shell;
import io.aitta.cli.keys.EveryType;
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
import io.aitta.proto.v1.LoadMode;
import io.aitta.proto.v1.TableOptions;
import java.io.IOException;
import java.lang.reflect.InvocationTargetException;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BinaryOperator;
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

    @BeforeEach
    void split() {
        redis.run("SELECT " + TABLE);
        splitTable(TABLE, 2);
        redis.run("MSET a 1 b 2");
    }

    @AfterEach
    void close() {
        redis.close();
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
    void redisClientsAreToldToRetryIfTheyWaitAtASwitchOrSelectADatabaseThatIsBeingLoaded() throws Exception {
        try (var worker = new EveryType(aitta.redisAddress())) {
            worker.run("SELECT " + TABLE);
            var popped = CompletableFuture.supplyAsync(() -> worker.run("BLPOP jobs 0"));
            Await.until(
                    "the worker blocks",
                    () -> redis.run("INFO clients").toString().contains("blocked_clients:1"));

            run("table merge 7 --yes");

            assertThatThrownBy(popped::join).hasMessageContaining("LOADING");
        }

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
            assertThat(scan).toIterable().hasSize(1_000);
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
