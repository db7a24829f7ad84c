package io.aitta.history;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.history.RedisHistory.Clocks;
import io.aitta.redis.port.RespClient;
import java.util.List;
import java.util.Queue;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import java.util.function.IntFunction;
import java.util.stream.IntStream;

/**
 * Several connections run optimistic transactions, scripts and blocking commands on a few keys that come and go. The
 * history must be one that a single Redis could have produced ({@link RedisOperation}). The database must be empty, and
 * nobody else may use it.
 */
public final class RedisWorkload implements AutoCloseable {
    public static final int CONNECTIONS = RedisOperation.CONNECTIONS;

    private static final String BLOCK_SECONDS = "0.005";

    private final List<RespClient> connections;
    private final Queue<RedisOperation> calls = new ConcurrentLinkedQueue<>();
    private final AtomicInteger size = new AtomicInteger();
    private final AtomicInteger values = new AtomicInteger();

    /** @param connect opens the connection with a number from 0 */
    public RedisWorkload(IntFunction<RespClient> connect) {
        connections = IntStream.range(0, CONNECTIONS).mapToObj(connect).toList();
    }

    /** Runs all connections at once, and returns when they have stopped. Each asks before each of its steps. */
    public void runWhile(long seed, BooleanSupplier continues) {
        var running = IntStream.range(0, CONNECTIONS)
                .mapToObj(connection -> CompletableFuture.runAsync(
                        () -> {
                            var random = new Random(seed * CONNECTIONS + connection);
                            while (continues.getAsBoolean()) {
                                step(connection, random);
                            }
                        },
                        task -> new Thread(task, "redis-workload-" + connection).start()))
                .toArray(CompletableFuture[]::new);
        CompletableFuture.allOf(running).join();
    }

    private void step(int connection, Random random) {
        switch (random.nextInt(8)) {
            case 0 -> takeJob(connection);
            case 1, 2 -> transaction(connection, random);
            case 3 -> call(connection, blocking(random));
            case 4 -> call(connection, random.nextInt(8) == 0 ? List.of("FLUSHDB") : timeAndGet(random));
            default -> call(connection, command(random));
        }
    }

    /** The textbook pop of a sorted set. */
    private void takeJob(int connection) {
        call(connection, List.of("WATCH", "jobs"));
        var jobs = (List<?>) call(connection, List.of("ZRANGE", "jobs", "0", "-1"));
        if (jobs.isEmpty()) {
            call(connection, List.of("UNWATCH"));
        } else {
            execute(connection, List.of(List.of("ZREM", "jobs", (String) jobs.get(0))));
        }
    }

    private void transaction(int connection, Random random) {
        call(
                connection,
                random.nextInt(4) == 0 ? List.of("WATCH", any(random), any(random)) : List.of("WATCH", any(random)));
        for (int i = random.nextInt(2); i > 0; i--) {
            call(connection, command(random));
        }
        execute(connection, List.of(command(random), random.nextInt(4) == 0 ? blocking(random) : command(random)));
    }

    private List<String> command(Random random) {
        int one = 1 + random.nextInt(2);
        int other = 3 - one;
        String value = Integer.toString(values.incrementAndGet());
        String type = random.nextBoolean() ? "string" : "list";
        return switch (random.nextInt(13)) {
            case 0 -> List.of("GET", "string" + one);
            case 1 -> List.of("LRANGE", "list" + one, "0", "-1");
            case 2 -> List.of("SET", "string" + one, value);
            case 3, 4 -> List.of("RPUSH", "list" + one, value);
            case 5 -> List.of("ZADD", "jobs", value, value);
            case 6, 7 -> List.of("DEL", any(random));
            case 8 -> List.of("PEXPIREAT", any(random), "1");
            case 9 -> List.of("RENAME", type + one, type + other);
            case 10 -> List.of("LPOP", "list" + one);
            case 11 -> List.of("EVAL", RedisOperation.MOVE_TO_JOBS, "2", "list" + one, "jobs");
            default -> List.of("EVAL", RedisOperation.SET_AND_DELETE, "1", "string" + one);
        };
    }

    private static List<String> blocking(Random random) {
        int one = 1 + random.nextInt(2);
        return switch (random.nextInt(3)) {
            case 0 -> List.of("BLPOP", "list" + one, "list" + (3 - one), BLOCK_SECONDS);
            case 1 -> List.of("BLMOVE", "list" + one, "list" + (3 - one), "LEFT", "RIGHT", BLOCK_SECONDS);
            default -> List.of("BZPOPMIN", "jobs", BLOCK_SECONDS);
        };
    }

    private static List<String> timeAndGet(Random random) {
        return List.of("EVAL", RedisOperation.TIME_AND_GET, "1", "string" + (1 + random.nextInt(2)));
    }

    private static String any(Random random) {
        return RedisOperation.KEYS.get(random.nextInt(RedisOperation.KEYS.size()));
    }

    /** Sends and records a command that the model knows, and returns its reply. */
    public Object call(int connection, List<String> command) {
        return record(connection, command, List.of());
    }

    /** Sends and records a transaction, and returns the reply to EXEC. */
    public Object execute(int connection, List<List<String>> commands) {
        var client = connections.get(connection);
        assertThat(client.call("MULTI")).isEqualTo("OK");
        for (var command : commands) {
            assertThat(client.call(command.toArray(String[]::new))).isEqualTo("QUEUED");
        }
        return record(connection, List.of("EXEC"), commands);
    }

    private Object record(int connection, List<String> words, List<List<String>> queued) {
        long invokedNanos = System.nanoTime();
        Object reply = connections.get(connection).call(words.toArray(String[]::new));
        long returnedNanos = System.nanoTime();
        calls.add(new RedisOperation(connection, words, queued, reply, invokedNanos, returnedNanos));
        size.incrementAndGet();
        return reply;
    }

    /** The number of calls so far. */
    public int size() {
        return size.get();
    }

    /** The number of transactions so far that have committed, or that have aborted. */
    public long transactions(boolean committed) {
        return calls.stream()
                .filter(operation -> !operation.queued().isEmpty() && (operation.reply() != null) == committed)
                .count();
    }

    /**
     * Checks the history, and returns the least number of aborts that no write to a watched key and no flush explains.
     *
     * @throws AssertionError if no order of the calls explains their replies
     */
    public int check(Clocks clocks) {
        return RedisHistory.check(calls, clocks);
    }

    @Override
    public void close() {
        connections.forEach(RespClient::close);
    }
}
