package io.aitta.integrations.serial;

import io.aitta.kv.Commands;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** The loads whose cost to a partition's thread is measured. A request is one command, unless its constant says otherwise. */
public enum Workload {
    /** Values of 100 bytes, in a partition that also has a collection. */
    SET {
        @Override
        List<byte[]> request(int key, Random random) {
            return List.of(Commands.write("set", "key:" + key, VALUE));
        }
    },
    /** One field of a small hash. */
    HSET {
        @Override
        List<byte[]> request(int key, Random random) {
            return List.of(Commands.write("hset", "hash:" + key / 10, "field:" + key % 10, VALUE + random.nextInt(10)));
        }
    },
    /** A new score for a member of one large sorted set. */
    ZADD {
        @Override
        List<byte[]> request(int key, Random random) {
            return List.of(Commands.write("zadd", "ranking", random.nextInt(1_000_000), "member:" + key));
        }
    },
    XADD {
        @Override
        List<byte[]> request(int key, Random random) {
            return List.of(Commands.write("xadd", "stream", "maxlen", "~", 10_000, "*", "field", VALUE));
        }
    },
    /** The two writes with which Spring Session renews a hash of ten fields. */
    SESSION {
        @Override
        List<byte[]> create(int key, Random random) {
            var words = new ArrayList<Object>(List.of("hset", "session:" + key, "lastAccessedTime", 0));
            IntStream.range(1, 10).forEach(i -> words.addAll(List.of("sessionAttr:" + i, "x".repeat(40))));
            return List.of(Commands.write(words.toArray()));
        }

        @Override
        List<byte[]> request(int key, Random random) {
            long millis = SerialPartition.NOW_MILLIS + random.nextInt(1_000_000);
            return List.of(
                    Commands.write("hset", "session:" + key, "lastAccessedTime", millis),
                    Commands.write("pexpireat", "session:" + key, millis + 30 * 86_400_000L));
        }
    },
    /** BullMQ's three scripts that add, fetch and complete a job. */
    BULLMQ {
        @Override
        List<byte[]> create(int key, Random random) {
            return List.of();
        }

        @Override
        List<byte[]> request(int key, Random random) {
            return BullJob.recorded();
        }
    };

    /** The requests in a log entry, as from a pipeline or from as many connections. */
    static final int BATCH = 32;

    private static final String VALUE = "v".repeat(100);

    /** The serialized operations of one request. */
    abstract List<byte[]> request(int key, Random random);

    /** The serialized operations that create a key, before anything is measured. */
    List<byte[]> create(int key, Random random) {
        return request(key, random);
    }

    /** Creates the keys, and returns batches of requests for random keys, which may be run any number of times. */
    List<List<byte[]>> prepare(SerialPartition partition, int keys, int batches) {
        var random = new Random(1);
        partition.writeChecked(List.of(Commands.write("hset", "a hash", "field", "value")));
        for (int first = 0; first < keys; first += BATCH) {
            var batch = flatten(IntStream.range(first, first + BATCH).mapToObj(key -> create(key, random)));
            if (!batch.isEmpty()) {
                partition.writeChecked(batch);
            }
        }
        return Stream.generate(() -> flatten(
                        random.ints(BATCH, 0, keys).boxed().toList().stream().map(key -> request(key, random))))
                .limit(batches)
                .toList();
    }

    private static List<byte[]> flatten(Stream<List<byte[]>> requests) {
        return requests.flatMap(Collection::stream).toList();
    }
}
