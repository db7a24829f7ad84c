package io.aitta.integrations.compare;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.aitta.integrations.compare.Measurement.Result;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.IntFunction;
import redis.clients.jedis.Jedis;
import redis.clients.jedis.commands.ProtocolCommand;
import redis.clients.jedis.exceptions.JedisDataException;

/**
 * How {@code tools/compare search} loads data into one server, and measures requests. The words of a command are
 * {@code byte[]}, or objects whose text is sent.
 *
 * @param minWarmUp the time for a JIT compiler, during which a rate can look level although it is not
 * @param maxLoadTime after which loading ends with fewer documents
 */
record SearchSteps(
        ProcessHandle process,
        int port,
        Duration duration,
        Duration minWarmUp,
        Duration maxWarmUp,
        Duration maxLoadTime) {

    /** A server is idle if it uses less CPU time than this in a second. */
    private static final Duration IDLE_CPU_TIME = Duration.ofMillis(150);

    private static final int MAX_BATCH = 1000;

    /** A batch grows only while it is faster than this, so that a slow server stays within the timeout. */
    private static final Duration BATCH_TIME = Duration.ofMillis(500);

    private static final int ROUND_DIVISOR = 3;

    /** @param count the documents that have been written and can be found */
    record Loaded(int count, double perSecond) {}

    static Object call(Jedis server, Object... words) {
        return server.sendCommand(name(words), arguments(words));
    }

    private static ProtocolCommand name(Object[] words) {
        return () -> words[0].toString().getBytes(UTF_8);
    }

    private static byte[][] arguments(Object[] words) {
        return Arrays.stream(words, 1, words.length)
                .map(word ->
                        word instanceof byte[] bytes ? bytes : word.toString().getBytes(UTF_8))
                .toArray(byte[][]::new);
    }

    void run(String command) {
        try (var server = ClosedLoop.connect(port)) {
            call(server, (Object[]) command.split(" "));
        }
    }

    /**
     * Writes documents in pipelines on one connection. Then it waits, without counting that time, until the server has
     * finished its merges and compactions.
     *
     * @param index Aitta's index, whose searches must count all documents before the time is taken; null for none
     */
    Loaded load(int count, IntFunction<Object[]> write, String index) throws InterruptedException {
        var begin = Instant.now();
        int written = 0;
        try (var server = ClosedLoop.connect(port)) {
            for (int batch = 1; written < count && Instant.now().isBefore(begin.plus(maxLoadTime)); ) {
                var batchBegin = Instant.now();
                int end = Math.min(count, written + batch);
                writeBatch(server, written, end, write);
                written = end;
                boolean isFast = Instant.now().isBefore(batchBegin.plus(BATCH_TIME));
                batch = isFast ? Math.min(MAX_BATCH, 2 * batch) : Math.max(1, batch / 2);
            }
            if (index != null) {
                awaitIndexed(server, index, written);
            }
        }
        var loaded = new Loaded(
                written, written * 1e9 / Duration.between(begin, Instant.now()).toNanos());
        awaitIdle();
        return loaded;
    }

    private void awaitIdle() throws InterruptedException {
        var begin = Instant.now();
        Duration used;
        do {
            var before = cpuTime();
            Thread.sleep(1000);
            used = cpuTime().minus(before);
        } while (used.compareTo(IDLE_CPU_TIME) > 0 && Instant.now().isBefore(begin.plus(maxLoadTime)));
        System.err.printf(
                "the server is %s %d s after the load%n",
                used.compareTo(IDLE_CPU_TIME) > 0 ? "still busy" : "idle",
                Duration.between(begin, Instant.now()).toSeconds());
    }

    private Duration cpuTime() {
        return process.info().totalCpuDuration().orElseThrow();
    }

    /** For a server that would not finish a load in the usual time anyway. */
    SearchSteps withLoadTimeAtMost(Duration limit) {
        var time = limit.compareTo(maxLoadTime) < 0 ? limit : maxLoadTime;
        return new SearchSteps(process, port, duration, minWarmUp, maxWarmUp, time);
    }

    private static void writeBatch(Jedis server, int first, int end, IntFunction<Object[]> write) {
        try (var pipeline = server.pipelined()) {
            for (int i = first; i < end; i++) {
                Object[] words = write.apply(i);
                pipeline.sendCommand(name(words), arguments(words));
            }
            for (Object reply : pipeline.syncAndReturnAll()) {
                if (reply instanceof JedisDataException error) {
                    throw error;
                }
            }
        }
    }

    /** A search waits for the indexer, but only until its deadline. */
    private void awaitIndexed(Jedis server, String index, long count) {
        for (var end = Instant.now().plus(maxLoadTime); ; ) {
            try {
                var reply = call(server, "FT.SEARCH", index, "*", "LIMIT", 0, 0);
                if (!reply.equals(List.of(count))) {
                    throw new IllegalStateException(index + " has " + reply + " of " + count + " documents");
                }
                return;
            } catch (JedisDataException error) {
                if (Instant.now().isAfter(end) || !error.getMessage().matches("(?s)(Timeout|TRYAGAIN).*")) {
                    throw error;
                }
                System.err.println("waiting for the index: " + error.getMessage());
            }
        }
    }

    Result measure(int connections, Consumer<Jedis> request) throws InterruptedException {
        return measure(connections, server -> {}, request);
    }

    /** Repeats a request until its rate is level, and then measures it. */
    Result measure(int connections, Consumer<Jedis> before, Consumer<Jedis> request) throws InterruptedException {
        var loop = new ClosedLoop(port, connections);
        var warmUp = new WarmUp();
        var begin = Instant.now();
        while (Instant.now().isBefore(begin.plus(maxWarmUp))
                && (Instant.now().isBefore(begin.plus(minWarmUp)) || !warmUp.isLevel())) {
            warmUp.addRound(List.of(
                    loop.run(duration.dividedBy(ROUND_DIVISOR), before, request).perSecond()));
        }
        return loop.run(duration, before, request);
    }

    /** The keys in a reply of FT.SEARCH or VSIM: its strings that are not nested. */
    static List<String> keys(Object reply) {
        var keys = new ArrayList<String>();
        for (Object element : (List<?>) reply) {
            if (element instanceof byte[] key) {
                keys.add(new String(key, UTF_8));
            }
        }
        return keys;
    }
}
