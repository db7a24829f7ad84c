package io.aitta.integrations.compare;

import com.google.common.base.Strings;
import com.google.protobuf.ByteString;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayDeque;
import java.util.HexFormat;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.ObjIntConsumer;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import redis.clients.jedis.Pipeline;
import redis.clients.jedis.exceptions.JedisException;

/** The keys and values of an {@link OpenLoop}. Keys have 16 bytes. Values are random hex digits, which compress to half. */
final class SteadyData {
    static final int KEY_DIGITS = 12;

    /** Within etcd's limit of 128 operations in a transaction. */
    private static final int BATCH_KEYS = 100;

    private static final int BATCHES_IN_FLIGHT = 32;
    private static final byte[] DIGITS = randomDigits();

    private SteadyData() {}

    private static byte[] randomDigits() {
        var bytes = new byte[1 << 19];
        new Random(1).nextBytes(bytes);
        return HexFormat.of().formatHex(bytes).getBytes(StandardCharsets.US_ASCII);
    }

    static String key(int number) {
        return "key:" + Strings.padStart(Integer.toString(number), KEY_DIGITS, '0');
    }

    static String value() {
        return new String(DIGITS, randomOffset(), Trial.VALUE_BYTES, StandardCharsets.ISO_8859_1);
    }

    static void putValue(ByteBuffer buffer, int index) {
        buffer.put(index, DIGITS, randomOffset(), Trial.VALUE_BYTES);
    }

    private static int randomOffset() {
        return ThreadLocalRandom.current().nextInt(DIGITS.length - Trial.VALUE_BYTES);
    }

    /** Writes all keys to a Redis port. */
    static void load(int port, int keys) {
        pipelined(
                port,
                batches(keys),
                BATCHES_IN_FLIGHT,
                (pipeline, batch) -> pipeline.mset(keysOf(batch, keys)
                        .flatMap(key -> Stream.of(key, value()))
                        .toArray(String[]::new)));
    }

    static void load(EtcdStore etcd, int keys) {
        var inFlight = new ArrayDeque<CompletableFuture<?>>();
        for (int batch = 0; batch < batches(keys); batch++) {
            var entries = keysOf(batch, keys)
                    .map(key -> Map.entry(ByteString.copyFromUtf8(key), ByteString.copyFromUtf8(value())))
                    .toList();
            inFlight.add(etcd.multiSet(entries)
                    .toCompletableFuture()
                    .orTimeout(Trial.TIMEOUT.toSeconds(), TimeUnit.SECONDS));
            if (inFlight.size() == BATCHES_IN_FLIGHT) {
                inFlight.remove().join();
            }
        }
        inFlight.forEach(CompletableFuture::join);
    }

    private static int batches(int keys) {
        return (keys - 1) / BATCH_KEYS + 1;
    }

    private static Stream<String> keysOf(int batch, int keys) {
        return IntStream.range(batch * BATCH_KEYS, keys).limit(BATCH_KEYS).mapToObj(SteadyData::key);
    }

    /** Sends a command for each number below {@code count}, and throws if a reply is an error. */
    static void pipelined(int port, int count, int depth, ObjIntConsumer<Pipeline> command) {
        try (var redis = Servers.jedis(port, Trial.TIMEOUT);
                var pipeline = redis.pipelined()) {
            for (int first = 0; first < count; first += depth) {
                IntStream.range(first, count).limit(depth).forEach(number -> command.accept(pipeline, number));
                for (Object reply : pipeline.syncAndReturnAll()) {
                    if (reply instanceof JedisException error) {
                        throw error;
                    }
                }
            }
        }
    }
}
