package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.base.Strings;
import io.aitta.client.AittaClient;
import io.aitta.client.AittaException;
import io.aitta.client.WatchTarget;
import io.aitta.redis.port.RespClient;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.Collections;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * Uses what the clients of a {@link Load} do not: collections, scripts, searches, blocked commands, subscriptions, large requests across
 * partitions, and connections that are closed in the middle of their work. Its data is bounded, so the resources of the nodes must
 * reach a plateau. Any request may fail, but a successful one must have a possible result. Its main connection stays open for as long as
 * its node allows.
 *
 * <p>Used by one thread at a time.
 */
final class SoakApplication implements Load.Client {
    private static final int GROUPS = 16;
    private static final int MEMBERS = 200;
    private static final int SCRIPT_VARIANTS = 50;
    private static final int LARGEST_VALUE_BYTES = 128 << 10;

    /** The keys of the large requests. They have no hash tag, so they lie in all partitions, and hold 3 MB together. */
    private static final List<String> BULK_KEYS =
            IntStream.range(0, 1_500).mapToObj(i -> "bulk:" + i).toList();

    private static final int BULK_VALUE_BYTES = 2_000;

    /** Large requests are paced by time, because at a share of the rate they would be all that the cluster does. */
    private static final Duration LARGE_REQUEST_INTERVAL = Duration.ofSeconds(20);

    /** Declares no key, so that the coordinator has to discover the keys. */
    private static final String BULK_SCRIPT = "for i = 0, ARGV[1] - 1 do redis.call('set', 'bulk:' .. i, ARGV[2]) end";

    /** Moves an amount between two accounts, in a hash and in a sorted set. Returns the sum of the hash, and the differences. */
    private static final String TRANSFER_SCRIPT = """
            for i, sign in ipairs({-1, 1}) do
              redis.call('hincrby', KEYS[1], ARGV[i], sign * ARGV[3])
              redis.call('zincrby', KEYS[2], sign * ARGV[3], ARGV[i])
            end
            local accounts, sum, different = redis.call('hgetall', KEYS[1]), 0, 0
            for i = 1, #accounts, 2 do
              sum = sum + accounts[i + 1]
              if tonumber(redis.call('zscore', KEYS[2], accounts[i])) ~= tonumber(accounts[i + 1]) then
                different = different + 1
              end
            end
            return {sum, different}
            """;

    private static final String CREATE_INDEX = "FT.CREATE documents ON JSON PREFIX 1 document: SCHEMA $.id AS id TAG"
            + " $.text AS text TEXT $.n AS n NUMERIC $.v AS v VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2";

    /** Any eight digits are a vector of two floats. */
    private static final String NEAREST_WITH_CURSOR = "FT.AGGREGATE;documents;@n:[0 50]=>[KNN 5 @v $v];LOAD;1;@text;"
            + "WITHCURSOR;COUNT;1;MAXIDLE;5000;PARAMS;2;v;00000000;DIALECT;2";

    private enum Activity {
        SCRIPT(8),
        HASH(4),
        SET(4),
        SORTED_SET(4),
        LIST(4),
        STREAM(4),
        EXPIRING_KEY(4),
        LARGE_VALUE(1),
        SCAN(1),
        SEARCH(2),
        SERVED_WAITER(2),
        ABANDONED_WAITER(1),
        ABANDONED_SUBSCRIBER(1),
        ABANDONED_TRANSACTION(1),
        ABANDONED_WATCH(1),
        LARGE_MSET(0),
        LARGE_SCRIPT(0),
        LARGE_MGET(0);

        final int weight;

        Activity(int weight) {
            this.weight = weight;
        }
    }

    /** A Redis command has replied with an error. */
    private static final class ErrorReply extends RuntimeException {
        private static final long serialVersionUID = 1L;

        ErrorReply(String reply) {
            super(reply);
        }
    }

    private static final List<Activity> BY_WEIGHT = Stream.of(Activity.values())
            .flatMap(activity -> Collections.nCopies(activity.weight, activity).stream())
            .toList();

    private static final List<Activity> LARGE_REQUESTS =
            List.of(Activity.LARGE_MSET, Activity.LARGE_MGET, Activity.LARGE_SCRIPT, Activity.LARGE_MGET);

    private final List<ClusterNode> nodes;
    private final String table;
    private final Random random;
    private final Map<Activity, Long> successes = new EnumMap<>(Activity.class);
    private final Map<Activity, String> lastErrors = new EnumMap<>(Activity.class);

    private boolean hasIndex;
    private int largeRequests;
    private long lastLargeRequestNanos = System.nanoTime();

    /** Null while there is no main connection. */
    private RespClient redis;

    /** @param nodes those to which it connects */
    SoakApplication(List<ClusterNode> nodes, String table, Random random) {
        this.nodes = nodes;
        this.table = table;
        this.random = random;
    }

    /** Synchronized, because the thread of the last round may still be waiting for a reply. */
    @Override
    public synchronized boolean step(int i) {
        var activity = nextActivity();
        try {
            if (redis == null) {
                redis = connect();
            }
            perform(activity, "{group-" + random.nextInt(GROUPS) + "}", "m" + random.nextInt(MEMBERS));
            successes.merge(activity, 1L, Long::sum);
            return true;
        } catch (ErrorReply | AittaException failure) {
            lastErrors.put(activity, failure.getMessage());
        } catch (UncheckedIOException broken) {
            lastErrors.put(activity, broken.getMessage());
            disconnect();
        }
        return false;
    }

    private Activity nextActivity() {
        if (System.nanoTime() - lastLargeRequestNanos < LARGE_REQUEST_INTERVAL.toNanos()) {
            return BY_WEIGHT.get(random.nextInt(BY_WEIGHT.size()));
        }
        lastLargeRequestNanos = System.nanoTime();
        return LARGE_REQUESTS.get(largeRequests++ % LARGE_REQUESTS.size());
    }

    private void perform(Activity activity, String tag, String member) {
        switch (activity) {
            case SCRIPT -> transfer(tag);
            case HASH -> {
                call(redis, "HSET", tag + "hash", member, unique());
                call(redis, "HPEXPIRE", tag + "hash", someMillis(), "FIELDS", "1", member);
            }
            case SET -> call(redis, random.nextBoolean() ? "SADD" : "SREM", tag + "set", member);
            case SORTED_SET -> {
                call(redis, "ZADD", tag + "ranks", someMillis(), unique());
                call(redis, "ZREMRANGEBYRANK", tag + "ranks", Integer.toString(MEMBERS), "-1");
            }
            case LIST -> {
                call(redis, "LPUSH", tag + "list", unique());
                call(redis, "LTRIM", tag + "list", "0", Integer.toString(MEMBERS));
            }
            case STREAM -> call(redis, "XADD", tag + "stream", "MAXLEN", Integer.toString(MEMBERS), "*", member, "v");
            case EXPIRING_KEY -> call(redis, "SET", unique(), member, "PX", someMillis());
            case LARGE_VALUE -> call(redis, "SET", tag + "large", "v".repeat(random.nextInt(LARGEST_VALUE_BYTES)));
            case SCAN -> call(redis, "SCAN", "0", "COUNT", "5");
            case SEARCH -> search(member);
            case SERVED_WAITER -> serveWaiter();
            case ABANDONED_WAITER ->
                abandon(other -> {
                    call(other, "BLPOP", unique(), "0.01");
                    other.send("BLPOP", unique(), "0");
                    // Meanwhile the waiter reaches its primary.
                    call(redis, "SADD", tag + "set", member);
                });
            case ABANDONED_SUBSCRIBER ->
                abandon(other -> {
                    String channel = unique();
                    call(other, "SUBSCRIBE", channel);
                    call(redis, "PUBLISH", channel, member);
                });
            case ABANDONED_TRANSACTION ->
                abandon(other -> {
                    call(other, "WATCH", tag + "set");
                    call(other, "MULTI");
                    call(other, "SADD", tag + "set", member);
                });
            case ABANDONED_WATCH -> abandonWatch(tag);
            case LARGE_MSET -> {
                String value = bulkValue();
                callWithAll("MSET", BULK_KEYS.stream().flatMap(key -> Stream.of(key, value)));
            }
            case LARGE_SCRIPT -> call(redis, "EVAL", BULK_SCRIPT, "0", Integer.toString(BULK_KEYS.size()), bulkValue());
            case LARGE_MGET -> {
                var values = (List<?>) callWithAll("MGET", BULK_KEYS.stream());
                assertThat(values.size()).isEqualTo(BULK_KEYS.size());
                assertThat(values.stream().distinct().count())
                        .as("different values of keys that are only written together")
                        .isOne();
            }
        }
    }

    private String bulkValue() {
        return Strings.padEnd(unique(), BULK_VALUE_BYTES, 'v');
    }

    private Object callWithAll(String command, Stream<String> arguments) {
        return call(redis, Stream.concat(Stream.of(command), arguments).toArray(String[]::new));
    }

    private void transfer(String tag) {
        Object result = call(
                redis,
                "EVAL",
                "-- variant " + random.nextInt(SCRIPT_VARIANTS) + "\n" + TRANSFER_SCRIPT,
                "2",
                tag + "accounts",
                tag + "ranking",
                "a" + random.nextInt(8),
                "a" + random.nextInt(8),
                Integer.toString(1 + random.nextInt(100)));
        assertThat(result)
                .as("the sum of the accounts of %s, and how many differ from their ranking", tag)
                .isEqualTo(List.of(0L, 0L));
    }

    /** Writes a document that expires, and searches it. The index is in the default table, which has one partition. */
    private void search(String member) {
        String id = unique();
        try (var other = new RespClient(anyNode().redisAddress())) {
            if (!hasIndex) {
                Object reply = other.call(CREATE_INDEX.split(" "));
                successful(reply.toString().contains("Index already exists") ? "OK" : reply);
                hasIndex = true;
            }
            String document = "{\"id\":\"%s\",\"text\":\"%s runs\",\"n\":%d,\"v\":[%d,%d]}"
                    .formatted(id, member, random.nextInt(100), random.nextInt(100), random.nextInt(100));
            call(other, "MULTI");
            call(other, "JSON.SET", "document:" + id, "$", document);
            call(other, "PEXPIRE", "document:" + id, Integer.toString(1 + random.nextInt(60_000)));
            call(other, "EXEC");
            boolean existedBefore = call(other, "EXISTS", "document:" + id).equals(1L);
            Object hits = call(other, "FT.SEARCH", "documents", "@id:{" + id + "} running " + member, "NOCONTENT");
            if (call(other, "EXISTS", "document:" + id).equals(1L)) {
                assertThat(hits).as("a search for an acknowledged write").isEqualTo(List.of(1L, "document:" + id));
            } else if (!existedBefore) {
                assertThat(hits).as("a search for an expired key").isEqualTo(List.of(0L));
            }
            // The cursor is abandoned, and must expire.
            call(other, NEAREST_WITH_CURSOR.split(";"));
        }
    }

    private void serveWaiter() {
        String queue = unique();
        String job = unique();
        try (var worker = connect()) {
            worker.send("BLPOP", queue, "2");
            // The queue expires if the worker has failed.
            String push = "redis.call('rpush', KEYS[1], ARGV[1]) return redis.call('expire', KEYS[1], 60)";
            call(redis, "EVAL", push, "1", queue, job);
            assertThat(successful(worker.reply())).as("the worker's job").isIn(List.of(queue, job), null);
        }
    }

    private void abandon(Consumer<RespClient> work) {
        try (var other = connect()) {
            work.accept(other);
        }
    }

    /** A gRPC client with a session of its own, which is closed while its watch is open. */
    private void abandonWatch(String tag) {
        try (var client =
                AittaClient.builder().endpoints(List.of(anyNode().endpoint())).build()) {
            var keys = client.table(table).withDeadline(Duration.ofSeconds(5));
            keys.watch(WatchTarget.prefix(tag));
            keys.set(tag + "watched", unique()).await();
        }
    }

    private RespClient connect() {
        var connection = new RespClient(anyNode().redisAddress());
        try {
            call(connection, "SELECT", table);
            return connection;
        } catch (RuntimeException failure) {
            connection.close();
            throw failure;
        }
    }

    private ClusterNode anyNode() {
        return nodes.get(random.nextInt(nodes.size()));
    }

    private static Object call(RespClient connection, String... words) {
        return successful(connection.call(words));
    }

    private static Object successful(Object reply) {
        if (reply instanceof String text && text.startsWith("-")) {
            throw new ErrorReply(text);
        }
        return reply;
    }

    private String unique() {
        return "u" + Long.toHexString(random.nextLong());
    }

    private String someMillis() {
        return Integer.toString(1 + random.nextInt(10_000));
    }

    /** Closes the main connection. {@link #close} does not, so that the connection outlives the rounds. */
    synchronized void disconnect() {
        if (redis != null) {
            redis.close();
            redis = null;
        }
    }

    /** Fails if an activity has only ever had errors, because it has then tested nothing. */
    static void verify(List<SoakApplication> applications, SoakLog log) {
        var successes = new TreeMap<Activity, Long>();
        var errors = new TreeMap<Activity, String>();
        for (var application : applications) {
            synchronized (application) {
                application.successes.forEach((activity, count) -> successes.merge(activity, count, Long::sum));
                errors.putAll(application.lastErrors);
            }
        }
        log.say("the applications have completed %s", successes);
        errors.keySet().removeAll(successes.keySet());
        assertThat(errors).as("activities that have never succeeded").isEmpty();
    }
}
