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
 * How {@code deploy/compare search} loads data into one server, and measures requests. The words of a command are
 * {@code byte[]}, or objects whose text is sent.
 *
 * @param maxLoadTime after which loading ends with fewer documents
 */
record SearchSteps(int port, Duration duration, Duration maxWarmUp, Duration maxLoadTime) {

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
     * Writes documents in pipelines on one connection.
     *
     * @param index Aitta's index, whose searches must count all documents before the time is taken; null for none
     */
    Loaded load(int count, IntFunction<Object[]> write, String index) {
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
        return new Loaded(
                written, written * 1e9 / Duration.between(begin, Instant.now()).toNanos());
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
        for (var end = Instant.now().plus(maxWarmUp);
                !warmUp.isLevel() && Instant.now().isBefore(end); ) {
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
