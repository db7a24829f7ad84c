package io.aitta.tools.transfer.redis;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.SingleNodeFixture;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.port.RealRedis;
import io.aitta.redis.port.RespClient;
import io.aitta.tools.cli.Shell;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Imports from a real Redis whose key {@code k} changes between the import's requests. */
@Tag("slow")
@Timeout(120)
class AtomicReadsTest extends SingleNodeFixture {
    private static final int ELEMENTS = 600;

    private final RespClient table = new RespClient(aitta.redisAddress());

    @TempDir
    private Path directory;

    private RealRedis server;
    private RespClient redis;
    private RedisProxy proxy;

    /** Gets the name of each of the import's commands, before Redis does. */
    private volatile Consumer<String> before = command -> {};

    @BeforeEach
    void start() throws IOException {
        server = RealRedis.Current.VALKEY.start(directory);
        redis = server.client();
        proxy = new RedisProxy(server.address(), this::handle);
    }

    private Optional<RedisReply> handle(List<ByteString> request) throws IOException {
        before.accept(request.get(0).toStringUtf8());
        return Optional.of(proxy.forward(request));
    }

    @AfterEach
    void stop() throws IOException {
        table.close();
        proxy.close();
        server.close();
    }

    private Shell.Result runImport() {
        return runImport(" --allow-writes");
    }

    private Shell.Result runImport(String options) {
        return new Shell(endpoints())
                .runLine("import redis://127.0.0.1:" + proxy.port() + "/0 --as-writes --skip-indexes --progress-file "
                        + directory.resolve("progress") + options);
    }

    /** Without DUMP, a small collection is read as a large one is. */
    private void forcePages() {
        redis.call("ACL", "SETUSER", "default", "-dump");
    }

    /** Replaces the key atomically, with elements that all have the mark. */
    private void fill(String add, String mark) {
        redis.call(
                "EVAL",
                "redis.call('del', 'k') for i = 1, " + ELEMENTS + " do local v = '" + mark + "' .. i redis.call(" + add
                        + ") end",
                "0");
    }

    private void atSecond(String command, Runnable change) {
        var seen = new AtomicInteger();
        before = name -> {
            if (name.equals(command) && seen.incrementAndGet() == 2) {
                change.run();
            }
        };
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '"',
            value = {
                "'rpush', 'k', v | LRANGE | LRANGE k 0 -1",
                "'hset', 'k', v, 1 | HSCAN | HKEYS k",
                "'sadd', 'k', v | SSCAN | SMEMBERS k",
                "'zadd', 'k', i, v | ZSCAN | ZRANGE k 0 -1",
                "'xadd', 'k', i, 'f', v | XRANGE | XRANGE k - +"
            })
    void aCollectionThatIsReplacedBetweenTwoPagesIsReadAgain(String add, String page, String read) {
        forcePages();
        fill(add, "old");
        atSecond(page, () -> fill(add, "new"));
        runImport().prints("imported 1 keys\n");
        assertThat((List<?>) table.call(read.split(" ")))
                .hasSize(ELEMENTS)
                .allMatch(element -> element.toString().contains("new"));
    }

    @Test
    void aLargeStringThatIsReplacedBetweenTwoPagesIsReadAgain() {
        int last = 65 << 20;
        Consumer<String> mark = text -> IntStream.of(0, last).forEach(at -> redis.call("SETRANGE", "k", "" + at, text));
        mark.accept("A");
        var pages = new AtomicInteger();
        before = command -> {
            if (command.equals("GETRANGE") && pages.incrementAndGet() == 4) {
                mark.accept("B");
            }
        };
        runImport().prints("imported 1 keys\n");
        assertThat(IntStream.of(0, last).mapToObj(at -> table.call("GETRANGE", "k", "" + at, "" + at)))
                .containsOnly("B");
    }

    @Test
    void aStreamWhoseEntriesAreDeliveredBetweenTwoPagesIsReadAgain() {
        forcePages();
        fill("'xadd', 'k', i, 'f', v", "");
        redis.call("XGROUP", "CREATE", "k", "g", "0");
        redis.call("XGROUP", "CREATECONSUMER", "k", "g", "c");
        atSecond("XRANGE", () -> redis.call("XREADGROUP", "GROUP", "g", "c", "COUNT", "7", "STREAMS", "k", ">"));
        runImport().prints("imported 1 keys\n");
        assertThat(table.call("XINFO", "GROUPS", "k").toString()).contains("pending, 7, last-delivered-id, 7-0");
    }

    @Test
    void aStringGetsItsOwnTimeToLive() {
        redis.call("SET", "k", "lasting");
        var isRead = new AtomicInteger();
        before = command -> {
            if (command.equals("GETRANGE")) {
                isRead.compareAndSet(0, 1);
            } else if (isRead.compareAndSet(1, 2)) {
                redis.call("SET", "k", "expiring", "EX", "3600");
            }
        };
        runImport().prints("imported 1 keys\n");
        assertThat(table.call("GET", "k")).isEqualTo("expiring");
    }

    @Test
    void aKeyThatChangesAllTheTimeIsCopiedIfSmallAndFailsIfLarge() {
        fill("'rpush', 'k', v", "");
        before = command -> redis.call("LMOVE", "k", "k", "LEFT", "RIGHT");
        runImport().prints("imported 1 keys\n");
        var copied = (List<?>) table.call("LRANGE", "k", "0", "-1");
        assertThat(copied).hasSize(ELEMENTS).doesNotHaveDuplicates();

        forcePages();
        var failed = runImport();
        failed.prints(2, "imported 0 keys, failed 1\n");
        assertThat(failed.err()).contains("key 'k'", "has changed during each", "--follow");
        assertThat(table.call("LRANGE", "k", "0", "-1")).isEqualTo(copied);
    }

    @Test
    void aUserWithoutWatchIsToldWhatALargeKeyNeeds() {
        fill("'rpush', 'k', v", "");
        redis.call("ACL", "SETUSER", "default", "-@transaction");
        runImport().prints("imported 1 keys\n");
        forcePages();
        assertThat(runImport().err()).contains("key 'k'", "+@transaction");
    }

    /** A save resets Redis's count of changes. */
    @ParameterizedTest
    @CsvSource({
        "SET late 1,1",
        "SET late 1;SAVE,1",
        "EVAL redis.call('flushdb') 0;SAVE,1",
        "SWAPDB 0 1;SAVE,1",
        "SAVE;GET k;PUBLISH news 1;EVAL return 0,0",
        "DEL missing,0"
    })
    void aCopyIsIncompleteIfAClientHasWrittenMeanwhile(String commands, int status) {
        redis.call("SET", "k", "1");
        atSecond("PTTL", () -> List.of(commands.split(";")).forEach(command -> redis.call(command.split(" "))));
        var result = runImport(" -o json");
        assertThat(result.status()).as(result.err()).isEqualTo(status);
        assertThat(result.out()).contains("\"complete\":" + (status == 0));
        assertThat(result.err().contains("may have missed writes")).isEqualTo(status != 0);
    }

    @Test
    void functionsAndOtherDatabasesAreNamed() {
        redis.call("FUNCTION", "LOAD", "#!lua name=library\nredis.register_function('f', function() return 1 end)");
        redis.call("SELECT", "5");
        redis.call("SET", "k", "1");
        var result = runImport();
        assertThat(result.err()).contains("functions are not supported", "the databases [5]");
        assertThat(result.out()).endsWith("failed 1\n");
        assertThat(result.status()).isEqualTo(2);
    }
}
