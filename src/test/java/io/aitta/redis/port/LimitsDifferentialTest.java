package io.aitta.redis.port;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.testkit.AittaExtension;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.IntFunction;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Sends commands of sizes around each limit to a node and to a real Redis: alone, and between two writes of a transaction
 * or a script. Each request either has Redis's reply and effects, or is rejected with no effect.
 */
@Tag("slow")
class LimitsDifferentialTest {
    private static final int VALUE = 512 << 10;
    private static final List<String> KEYS = List.of("before", "after", "k", "k0", "k1", "k2", "copy");

    private static final Set<String> READS = Set.of("lcs", "mget", "xread", "lrange", "sort", "hvals", "xrange");
    /** Ignores errors, as a script must not be able to do with a limit. */
    private static final String SCRIPT = "redis.call('del', 'before') local reply = redis.pcall(unpack(ARGV))"
            + " redis.call('set', 'after', 1) return reply";

    @RegisterExtension
    static final AittaExtension aitta = AittaExtension.inProcess()
            .set("aitta.limits.value-bytes", VALUE)
            .set("aitta.limits.request-bytes", 4 * VALUE);

    private static RealRedis server;
    private static RespClient redis;
    private static RespClient node;

    private enum Form {
        ALONE,
        TRANSACTION,
        SCRIPT
    }

    /** @param sizes the first must be accepted in every form */
    private record Case(String name, IntFunction<List<String>> setUp, IntFunction<String> command, int... sizes) {
        @Override
        public String toString() {
            return name;
        }
    }

    @BeforeAll
    static void start(@TempDir Path directory) throws IOException {
        server = new RealRedis(directory);
        redis = server.client();
        node = new RespClient(aitta.redisAddress());
        assertThat(node.call("SELECT", "13")).isEqualTo("OK");
    }

    @AfterAll
    static void stop() {
        if (server != null) {
            server.close();
            node.call("FLUSHDB");
            node.close();
        }
    }

    static Stream<Case> cases() {
        IntFunction<List<String>> nothing = n -> List.of();
        IntFunction<List<String>> list = n -> each(n, i -> "rpush k " + item(i));
        IntFunction<List<String>> strings = n -> each(3, i -> "set k" + i + " " + text(n));
        IntFunction<List<String>> stream = n -> each(n, i -> "xadd k 1-" + (i + 1) + " f " + item(i));
        IntFunction<List<String>> group = n -> concat(
                stream.apply(n),
                List.of("xgroup create k g 0"),
                each(n, i -> "xreadgroup group g a count 1 streams k >"));
        int[] value = {VALUE, VALUE + 1};
        int[] items = {19, 20, 21, 50};
        return Stream.of(
                new Case("value", nothing, n -> "set k " + text(n), value),
                new Case("list item", nothing, n -> "rpush k a " + text(n), value),
                new Case("appended value", n -> List.of("set k " + text(n - 1)), n -> "append k x", value),
                new Case("offset", nothing, n -> "setrange k " + (n - 1) + " x", VALUE, VALUE + 1, (512 << 20) + 1),
                new Case("bit", nothing, n -> "setbit k " + (8 * n - 1) + " 1", value),
                new Case("key", nothing, n -> "get " + text(n), 1, 0, 70_000),
                new Case("stream entry", nothing, n -> "xadd k 1-1 a " + text(n) + " b " + text(n), 500_000, VALUE),
                new Case("channel", nothing, n -> "publish " + text(n) + " m", 4096, 4097),
                new Case("pattern", n -> List.of("sadd k a"), n -> "sscan k 0 match " + text(n), 4096, 4097),
                new Case("LCS", strings, n -> "lcs k0 k1 len", 100, 5000),
                new Case("MGET", strings, n -> "mget k0 k1 k2 k0", 500_000, VALUE),
                new Case(
                        "MSET",
                        nothing,
                        n -> "mset " + words(4, i -> "k" + i + " " + text(n)),
                        500_000,
                        520_000,
                        524_200),
                new Case("message", nothing, n -> "publish c " + text(n), value),
                new Case("XREAD", stream, n -> "xread streams k 0", items),
                new Case(
                        "XREADGROUP",
                        n -> concat(stream.apply(n), List.of("xgroup create k g 0")),
                        n -> "xreadgroup group g a streams k >",
                        items),
                new Case("LRANGE", list, n -> "lrange k 0 -1", items),
                new Case("LPOP", list, n -> "lpop k " + n, items),
                new Case("SORT", list, n -> "sort k alpha", 5, 19, 21, 50),
                new Case("COPY", list, n -> "copy k copy", items),
                new Case("HVALS", n -> each(n, i -> "hset k " + i + " " + item(0)), n -> "hvals k", items),
                new Case("XRANGE", stream, n -> "xrange k - +", items),
                new Case("XCLAIM", group, n -> "xclaim k g b 0 " + words(n, i -> "1-" + (i + 1)), 19, 21),
                new Case("SRANDMEMBER", n -> List.of("sadd k a"), n -> "srandmember k -" + n, 10, 1_000_001));
    }

    @ParameterizedTest
    @MethodSource("cases")
    void aRequestMatchesRedisOrHasNoEffect(Case test) {
        check(test, Form.values());
    }

    @ParameterizedTest
    @ValueSource(strings = {"2", "3"})
    void largeRepliesOfEveryShapeMatchRedis(String protocol) {
        for (var client : List.of(node, redis)) {
            client.call("FLUSHDB");
            for (int i = 0; i < 18; i++) {
                client.call("ZADD", "k", "inf", item(i));
                client.call("HSET", "k0", item(i), "v");
                client.call("SADD", "k1", item(i));
            }
            client.call("HELLO", protocol);
        }
        try {
            for (String read :
                    List.of("zrange k 0 -1 withscores", "hgetall k0", "hrandfield k0 99 withvalues", "sunion k1 k2")) {
                assertThat(differences(sorted(send(node, Form.ALONE, read)), sorted(send(redis, Form.ALONE, read))))
                        .as(read)
                        .isEmpty();
            }
        } finally {
            List.of(node, redis).forEach(client -> client.call("HELLO", "2"));
        }
    }

    private static List<String> sorted(Object reply) {
        return ((List<?>) reply).stream().map(String::valueOf).sorted().toList();
    }

    /** The writer always changes the first and the last item together. */
    @Test
    void aLargeReplyShowsOneState() throws Exception {
        node.call("FLUSHDB");
        each(18, i -> "rpush k " + item(0)).forEach(line -> send(node, Form.ALONE, line));
        var writes = new AtomicInteger();
        var isDone = new AtomicBoolean();
        var writer = CompletableFuture.runAsync(() -> {
            try (var other = new RespClient(aitta.redisAddress())) {
                other.call("SELECT", "13");
                while (!isDone.get()) {
                    String script = "redis.call('lset', 'k', 0, ARGV[1]) redis.call('lset', 'k', -1, ARGV[1])";
                    assertThat(other.call("EVAL", script, "0", "" + writes.incrementAndGet()))
                            .isNull();
                }
            }
        });
        try {
            for (int reads = 0; !writer.isDone() && (reads < 30 || writes.get() < 300); reads++) {
                var items = (List<?>) node.call("LRANGE", "k", "0", "-1");
                assertThat(differences(items.get(17), items.get(0))).isEmpty();
            }
        } finally {
            isDone.set(true);
            writer.get();
        }
    }

    @ParameterizedTest
    @EnumSource(names = {"TRANSACTION", "SCRIPT"})
    void anAtomicReadOfAStreamIsNotTruncated(Form form) {
        IntFunction<List<String>> stream = n -> each(n, i -> "xadd k 1-" + (i + 1) + " f " + item(i));
        check(new Case("XREAD", stream, n -> "xread streams k 0", 19, 25), form);
    }

    @Test
    void anErrorThatRedisAlsoReturnsDoesNotAbortTheRequest() {
        for (String command : List.of("lpush k a", "incr k", "set k v ex 0", "lset copy 0 a")) {
            check(new Case(command, n -> List.of("set k text"), n -> command, 0), Form.TRANSACTION);
            check(new Case(command, n -> List.of("set k text"), n -> command, 0), Form.SCRIPT);
        }
    }

    @Test
    void aCommandThatIsNotAllowedInATransactionAbortsTheTransaction() {
        node.call("SET", "before", "1");

        assertThat(send(node, Form.TRANSACTION, "keys *"))
                .asString()
                .startsWith("-")
                .contains("not possible");
        assertThat(node.call("EXISTS", "before")).isEqualTo(1L);
    }

    @Test
    void aWriteOfManyKeysIsOneOperationOrNone() {
        node.call("FLUSHDB");

        assertThat(send(node, Form.ALONE, "mset " + words(4, i -> "k" + i + " " + text(524_200)) + " k4 " + text(100)))
                .asString()
                .startsWith("-ERR the request would change more than");
        assertThat(node.call("EXISTS", "k0", "k1", "k2")).isEqualTo(0L);
    }

    private static void check(Case test, Form... forms) {
        for (int size : test.sizes()) {
            boolean isSetUp = false;
            for (Form form : forms) {
                if (!isSetUp) {
                    sendToBoth(concat(List.of("flushdb"), test.setUp().apply(size)));
                }
                sendToBoth(List.of("set before 1", "del after"));
                isSetUp = !checkAndTellIfWritten(test, size, form);
            }
        }
    }

    private static void sendToBoth(List<String> lines) {
        for (String line : lines) {
            assertThat(differences(send(node, Form.ALONE, line), send(redis, Form.ALONE, line)))
                    .isEmpty();
        }
    }

    /** Returns whether the command may have changed the keys of its set-up, which has megabytes. */
    private static boolean checkAndTellIfWritten(Case test, int size, Form form) {
        String command = test.command().apply(size);
        String what = test + " of " + size + ", " + form;
        var reply = send(node, form, command);
        boolean isRejected = reply instanceof String error && error.startsWith("-");
        boolean runsInRedis = !isRejected || size == test.sizes()[0];
        if (runsInRedis) {
            assertThat(differences(reply, send(redis, form, command)))
                    .as("the reply to " + what)
                    .isEmpty();
        }
        for (String key : KEYS) {
            assertThat(differences(content(node, key), content(redis, key)))
                    .as(key + " after " + what)
                    .isEmpty();
        }
        return runsInRedis && !READS.contains(command.substring(0, command.indexOf(' ')));
    }

    private static Object send(RespClient to, Form form, String line) {
        var words = Arrays.asList(line.split(" ", -1));
        if (form == Form.TRANSACTION) {
            to.call("MULTI");
            to.call("DEL", "before");
            to.call(words.toArray(String[]::new));
            to.call("SET", "after", "1");
            return to.call("EXEC");
        }
        return to.call(
                (form == Form.SCRIPT ? concat(List.of("EVAL", SCRIPT, "0"), words) : words).toArray(String[]::new));
    }

    private static Object content(RespClient of, String key) {
        return switch ((String) of.call("TYPE", key)) {
            case "list" ->
                List.of(of.call("LLEN", key), of.call("LRANGE", key, "0", "3"), of.call("LINDEX", key, "-1"));
            case "hash" -> of.call("HLEN", key);
            case "set" -> of.call("SCARD", key);
            case "stream" -> List.of(of.call("XLEN", key), of.call("XPENDING", key, "g"));
            default -> of.call("GET", key);
        };
    }

    /** Short, because the replies are not. */
    private static String differences(Object actual, Object expected) {
        if (Objects.equals(actual, expected)) {
            return "";
        }
        String got = String.valueOf(actual);
        String wanted = String.valueOf(expected);
        return got.equals(wanted) ? "" : brief(got) + " instead of " + brief(wanted);
    }

    private static String brief(String reply) {
        return reply.substring(0, Math.min(reply.length(), 120)) + " (" + reply.length() + " characters)";
    }

    private static String text(int length) {
        return "x".repeat(length);
    }

    private static String item(int number) {
        return number + text(100_000);
    }

    private static List<String> each(int count, IntFunction<String> line) {
        return IntStream.range(0, count).mapToObj(line).toList();
    }

    private static String words(int count, IntFunction<String> word) {
        return IntStream.range(0, count).mapToObj(word).collect(Collectors.joining(" "));
    }

    @SafeVarargs
    private static List<String> concat(List<String>... lists) {
        var all = new ArrayList<String>();
        for (var list : lists) {
            all.addAll(list);
        }
        return all;
    }
}
