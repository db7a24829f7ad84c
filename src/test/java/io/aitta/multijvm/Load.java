package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertAll;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.client.AittaClient;
import io.aitta.client.AittaException;
import io.aitta.client.AittaTable;
import io.aitta.client.ReadOutcome;
import io.aitta.history.History;
import io.aitta.history.Linearizability;
import io.aitta.testkit.AittaExtension;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Queue;
import java.util.Random;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * Clients that use a table while a test disturbs the cluster. Some run all kinds of operations on a few keys and record the
 * responses, some read at the consistency levels that may lag, and one watches the table. The clients also write keys
 * that are never written again.
 *
 * <p>{@link #verify} checks the promises: the history of the few keys is linearizable, no acknowledged write is lost, every
 * increment was counted once, sessions never went back, and the watch has reported every change.
 */
public final class Load implements AutoCloseable {
    static final Duration DEADLINE = Duration.ofSeconds(1);

    private static final int CLIENTS = 4;
    private static final int PAIRS = 2;
    private static final int BANK_CLIENTS = 2;
    /** One in this many operations of a client writes a new key. */
    private static final int ONCE_EVERY = 4;
    /** One in this many operations of a client increments a counter of the {@link Tally}. */
    private static final int COUNT_EVERY = 6;
    /** Pause between two operations of one client. It keeps histories small enough to be checked. */
    private static final long PAUSE_NANOS = TimeUnit.MILLISECONDS.toNanos(4);
    /** The pause while no test waits for the clients. It leaves CPU time for nodes that start. */
    private static final long LONG_PAUSE_NANOS = TimeUnit.MILLISECONDS.toNanos(150);
    /** The time for which clients stay busy after a test has waited for them, because the next fault follows then. */
    private static final Duration BUSY = Duration.ofSeconds(1);

    /** Deadline of the reads that check the data at the end. */
    private static final Duration LONG_TIMEOUT = Duration.ofSeconds(40);

    /** The timeout of the Redis clients, unless the deadline of the other clients is longer. */
    private static final Duration MIN_REDIS_TIMEOUT = Duration.ofSeconds(2);

    private static final Duration PROGRESS_LIMIT = Duration.ofSeconds(90);
    private static final int PROGRESS_OPERATIONS = 30;
    private static final int READ_AT_ONCE = 500;

    /** A client that runs one operation after the other. */
    interface Client {
        /** Runs operation number {@code i}; returns whether it succeeded. */
        boolean step(int i);

        /** Called on the client's thread, after its last step. */
        default void close() {}
    }

    /** The thread of one client, and its statistics. */
    private static final class Worker {
        final AtomicLong done = new AtomicLong();
        final AtomicLong slowestNanos = new AtomicLong();
        final Thread thread;

        Worker(String name, Consumer<Worker> work) {
            thread = new Thread(() -> work.accept(this), name);
            thread.setDaemon(true);
        }
    }

    /** Creates a client with a given deadline. */
    private final Function<Duration, AittaClient> clients;

    private final String table;
    private final Duration deadline;
    private final TableWatcher watcher;
    private final History history = new History();
    private final Told told = new Told();
    private final Map<String, String> acknowledgedOnce = new ConcurrentHashMap<>();
    private final Queue<String> failures = new ConcurrentLinkedQueue<>();
    private final Queue<Throwable> broken = new ConcurrentLinkedQueue<>();
    private final Tally tally = new Tally(told, failures::add);
    private Optional<Bank> bank = Optional.empty();
    private final List<Pair> pairs = new ArrayList<>();
    private final List<RedisMixClient> redisMixClients = new ArrayList<>();
    private final List<Worker> workers = new ArrayList<>();
    // Not changed after the workers have started.
    private long pauseNanos = PAUSE_NANOS;
    private long longPauseNanos = LONG_PAUSE_NANOS;
    private Duration progressLimit = PROGRESS_LIMIT;

    private volatile long busyUntilNanos;
    private volatile boolean stopped;

    private Load(Function<Duration, AittaClient> clients, String name, Random random, Duration deadline) {
        this.deadline = deadline;
        this.clients = clients;
        this.table = name;
        watcher = new TableWatcher(table());
        for (int i = 0; i < CLIENTS; i++) {
            add("load-" + i, mix(i, new Random(random.nextLong())));
        }
        for (int i = 0; i < PAIRS; i++) {
            var pair = new Pair(Integer.toString(i), told, failures::add);
            pairs.add(pair);
            add("pair-writer-" + i, pair.writer(table()));
            add("pair-reader-" + i, pair.reader(table(), new Random(random.nextLong())));
        }
    }

    /**
     * Starts the clients and returns when each has completed some operations. Failures until then are not counted, because
     * Java VMs that have just started may take longer than the deadline for the first request of a kind.
     */
    static Load on(Cluster cluster, String table, Random random) {
        return on(cluster, table, random, DEADLINE);
    }

    /** The same, with additional Redis clients. Their commands fail when their node fails. */
    static Load withRedis(Cluster cluster, String table, Random random, int clients) {
        var load = new Load(cluster::client, table, random, DEADLINE);
        load.addRedisClients(cluster, random, clients);
        return load.begin();
    }

    /**
     * As {@link #withRedis}, at a steady rate, and with deadlines that suit a busy machine.
     *
     * @param others further clients, whose operations are not in the history
     * @param rate the most operations per second of all clients together
     * @param progressLimit how long {@link #awaitProgress} waits
     */
    static Load paced(
            Cluster cluster,
            String table,
            Random random,
            int redisClients,
            List<? extends Client> others,
            int rate,
            Duration progressLimit) {
        var load = new Load(cluster::client, table, random, AittaClient.DEFAULT_DEADLINE);
        load.addRedisClients(cluster, random, redisClients);
        others.forEach(other -> load.add("other-" + load.workers.size(), other));
        load.pauseNanos = Math.max(PAUSE_NANOS, TimeUnit.SECONDS.toNanos(load.workers.size()) / rate);
        load.longPauseNanos = load.pauseNanos;
        load.progressLimit = progressLimit;
        return load.begin(1);
    }

    private void addRedisClients(Cluster cluster, Random random, int count) {
        Duration timeout = Collections.max(List.of(deadline, MIN_REDIS_TIMEOUT));
        var config = RedisClients.jedisConfig(table, timeout, cluster.token());
        for (int i = 0; i < count; i++) {
            String name = "redis-" + i;
            var own = new Random(random.nextLong());
            var client = new RedisMixClient(name, cluster.nodes(), config, own, history, failures::add);
            redisMixClients.add(client);
            add(name, client);
        }
    }

    /** @param deadline of each operation, with all its retries */
    static Load on(Cluster cluster, String table, Random random, Duration deadline) {
        return new Load(cluster::client, table, random, deadline).begin();
    }

    /** @param clients creates a client with a given deadline. The caller closes the clients */
    public static Load on(Function<Duration, AittaClient> clients, String table, Random random, Duration deadline) {
        return new Load(clients, table, random, deadline).begin();
    }

    static Load on(AittaExtension aitta, String table, Random random) {
        return new Load(deadline -> aitta.newClient(client -> client.deadline(deadline)), table, random, DEADLINE)
                .begin();
    }

    /** Adds the clients of a {@link Bank}, whose transactions cross partitions. Returns when they have succeeded. */
    Load withTransactions(Random random) {
        bank = Optional.of(new Bank(failures::add));
        for (int i = 0; i < BANK_CLIENTS; i++) {
            add("bank-" + i, bank.get().client(table(), new Random(random.nextLong())));
        }
        return begin(4);
    }

    private Load begin() {
        return begin(PROGRESS_OPERATIONS);
    }

    private Load begin(int operations) {
        workers.stream()
                .map(worker -> worker.thread)
                .filter(thread -> thread.getState() == Thread.State.NEW)
                .forEach(Thread::start);
        try {
            awaitProgress(operations);
        } catch (AssertionError stuck) {
            close();
            throw stuck;
        }
        failures.clear();
        return this;
    }

    /** The table through a new client, and so with its own session. */
    private AittaTable table() {
        return clients.apply(deadline).table(table);
    }

    // ---- the clients --------------------------------------------------------------------------------------------

    private void add(String name, Client client) {
        workers.add(new Worker(name, worker -> run(client, worker)));
    }

    private void run(Client client, Worker worker) {
        try {
            for (int i = 0; !stopped; i++) {
                long begin = System.nanoTime();
                if (client.step(i)) {
                    worker.done.incrementAndGet();
                    worker.slowestNanos.accumulateAndGet(System.nanoTime() - begin, Math::max);
                }
                LockSupport.parkNanos(System.nanoTime() - busyUntilNanos < 0 ? pauseNanos : longPauseNanos);
            }
        } catch (RuntimeException | AssertionError e) {
            broken.add(e);
        } finally {
            client.close();
        }
    }

    /** Makes the clients busy for some time, in which a fault follows. */
    void beBusy(Duration time) {
        busyUntilNanos = System.nanoTime() + time.toNanos();
    }

    private Client mix(int number, Random random) {
        var keys = table();
        var mix = new MixClient("c" + number, keys, random, history, told, failures::add);
        return i -> {
            if (i % ONCE_EVERY == 0) {
                return writeOnce(keys, number, i);
            }
            return i % COUNT_EVERY == 1 ? tally.increment(keys, number, random.nextBoolean()) : mix.step(i);
        };
    }

    private boolean writeOnce(AittaTable keys, int client, int i) {
        String key = "once-" + client + "-" + i;
        String value = "v" + client + "-" + i;
        try {
            told.holds(key, keys.set(bytes(key), bytes(value)).await(), value);
            acknowledgedOnce.put(key, value);
            return true;
        } catch (AittaException failure) {
            failures.add("set " + key + ": " + failure.reason() + ": " + failure.getMessage());
            return false;
        }
    }

    // ---- for the tests ------------------------------------------------------------------------------------------

    /** Returns when every client has completed enough operations to use all its keys; fails if that takes too long. */
    public void awaitProgress() {
        awaitProgress(PROGRESS_OPERATIONS);
    }

    /** Returns when every client has completed this many more operations. */
    void awaitProgress(int operations) {
        var before = workers.stream().map(worker -> worker.done.get()).toList();
        Await.until(() -> "every client continues; the last failures: " + lastFailures(), progressLimit, () -> {
            beBusy(BUSY);
            assertThat(broken).isEmpty();
            boolean all = true;
            for (int i = 0; i < workers.size(); i++) {
                all &= workers.get(i).done.get() >= before.get(i) + operations;
            }
            return all;
        });
    }

    /**
     * Spreads the Redis clients over these nodes, as a load balancer does. When this returns, no Redis client has a
     * command in flight at any other node.
     */
    void routeRedisClientsTo(List<ClusterNode> nodes) {
        for (int i = 0; i < redisMixClients.size(); i++) {
            redisMixClients.get(i).moveTo(nodes.get(i % nodes.size()));
        }
        // The first of the two operations may have begun at the previous node.
        awaitProgress(2);
    }

    /** The number of operations that have succeeded so far. */
    long served() {
        return workers.stream().mapToLong(worker -> worker.done.get()).sum();
    }

    /** The errors of all operations that have failed so far. */
    List<String> failures() {
        return List.copyOf(failures);
    }

    private List<String> lastFailures() {
        var all = failures();
        return all.subList(Math.max(0, all.size() - 5), all.size());
    }

    /** Stops the clients, and checks the responses that they received against the data in the table. */
    public void verify() {
        stop();
        var result = Linearizability.check(history);
        verify(result, result.isLinearizable());
    }

    /**
     * As {@link #verify()}, but accepts a history with so many unknown outcomes that the search for an order was aborted.
     *
     * @return false if that has happened
     */
    boolean verifyIfDecidable() {
        stop();
        var result = Linearizability.check(history);
        verify(result, !(result instanceof Linearizability.Result.NotLinearizable));
        return result.isLinearizable();
    }

    private void verify(Linearizability.Result result, boolean isAccepted) {
        var keys = clients.apply(LONG_TIMEOUT).table(table);
        assertAll(
                () -> assertThat(broken).as("clients that broke").isEmpty(),
                this::findEveryAcknowledged,
                () -> assertThat(isAccepted).as(result.toString()).isTrue(),
                () -> tally.verify(keys),
                () -> bank.ifPresent(used -> used.verify(keys)),
                () -> assertThat(pairs.stream().flatMap(pair -> pair.wrong().stream()))
                        .as("what nobody may see at its level")
                        .isEmpty(),
                () -> assertThat(told.contradictions()).isEmpty(),
                () -> watcher.verify(told));
    }

    private void findEveryAcknowledged() {
        var reader = clients.apply(LONG_TIMEOUT).table(table);
        var expected = new ArrayList<>(acknowledgedOnce.entrySet());
        assertThat(expected).isNotEmpty();
        for (int from = 0; from < expected.size(); from += READ_AT_ONCE) {
            var some = expected.subList(from, Math.min(expected.size(), from + READ_AT_ONCE));
            var found = reader.multiGet(
                            some.stream().map(entry -> bytes(entry.getKey())).toList())
                    .await();
            for (int i = 0; i < some.size(); i++) {
                assertThat(found.get(i))
                        .as("the acknowledged write %s", some.get(i))
                        .isInstanceOf(ReadOutcome.Found.class);
                assertThat(((ReadOutcome.Found) found.get(i)).value().utf8())
                        .isEqualTo(some.get(i).getValue());
            }
        }
    }

    /** The duration of the slowest successful operation since the last call. */
    Duration takeSlowest() {
        return Duration.ofNanos(workers.stream()
                .mapToLong(worker -> worker.slowestNanos.getAndSet(0))
                .max()
                .orElseThrow());
    }

    long repeatedChanges() {
        return watcher.repeated();
    }

    public String summary() {
        long slowest = workers.stream()
                .mapToLong(worker -> worker.slowestNanos.get())
                .max()
                .orElseThrow();
        return served() + " operations served, " + failures.size() + " not, "
                + history.calls().size()
                + " calls in the history, " + acknowledgedOnce.size() + " keys written once; " + tally + "; "
                + bank.map(used -> used + "; ").orElse("") + watcher
                + "; the slowest took " + TimeUnit.NANOSECONDS.toMillis(slowest) + " ms";
    }

    private void stop() {
        stopped = true;
        for (var worker : workers) {
            try {
                worker.thread.join(TimeUnit.SECONDS.toMillis(10));
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        }
    }

    /** Stops the clients. */
    @Override
    public void close() {
        stop();
        watcher.close();
    }

    static ByteString bytes(String text) {
        return ByteString.copyFromUtf8(text);
    }
}
