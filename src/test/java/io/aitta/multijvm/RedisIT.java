package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.Prerequisites;
import io.aitta.Programs;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.redis.port.RespClient;
import io.aitta.redis.port.SplitRedis;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/** Redis clients write, count and lock while a node is killed. Everything acknowledged must still be true afterwards. */
@Timeout(360)
class RedisIT {
    private static final String COUNTER = "counter";
    private static final String LOCK = "lock";
    /** Much longer than anybody holds the lock. */
    private static final Duration LOCKED_AT_MOST = Duration.ofSeconds(10);

    private static final Duration PROGRESS_LIMIT = Duration.ofSeconds(30);

    @RegisterExtension
    final Stage stage = new Stage();

    @TempDir
    Path dir;

    private final Map<String, String> acknowledged = new ConcurrentHashMap<>();
    private final AtomicLong counted = new AtomicLong();
    private final AtomicLong perhapsCounted = new AtomicLong();
    private final AtomicInteger lockHolders = new AtomicInteger();
    private final Queue<Throwable> wrong = new ConcurrentLinkedQueue<>();
    private final List<Worker> workers = new ArrayList<>();
    private volatile boolean stopped;

    /** A client that runs one command after the other. */
    private final class Worker {
        final String name;
        final RedisClients.Commands redis;
        final AtomicInteger rounds = new AtomicInteger();
        final Thread thread = new Thread(this::run);
        /** The exception of the last command that got no reply or an error. */
        volatile RuntimeException failure;

        Worker(String name, RedisClients.Commands redis) {
            this.name = name;
            this.redis = redis;
            thread.setDaemon(true);
            thread.start();
        }

        private void run() {
            try {
                for (int i = 0; !stopped; i++) {
                    if (write(i) & count() & lock(i)) {
                        rounds.incrementAndGet();
                    }
                }
            } catch (AssertionError | RuntimeException broken) {
                wrong.add(broken);
            }
        }

        private boolean isDone(Runnable command) {
            try {
                command.run();
                return true;
            } catch (RuntimeException noResponse) {
                failure = noResponse;
                return false;
            }
        }

        private boolean write(int i) {
            String key = name + "-" + i;
            return isDone(() -> {
                redis.set(key, "value-" + i);
                acknowledged.put(key, "value-" + i);
            });
        }

        private boolean count() {
            boolean done = isDone(() -> redis.increment(COUNTER));
            (done ? counted : perhapsCounted).incrementAndGet();
            return done;
        }

        private boolean lock(int i) {
            String token = name + "-" + i;
            boolean responded = isDone(() -> {
                if (redis.setIfMissing(LOCK, token, LOCKED_AT_MOST)) {
                    assertThat(lockHolders.incrementAndGet())
                            .as("holders of the lock")
                            .isEqualTo(1);
                    Thread.yield();
                    lockHolders.decrementAndGet();
                }
            });
            // A client that does not know whether it has the lock must release it too.
            return isDone(() -> redis.deleteIfEqual(LOCK, token)) && responded;
        }
    }

    @AfterEach
    void stop() throws InterruptedException {
        stopped = true;
        for (var worker : workers) {
            worker.thread.join(TimeUnit.SECONDS.toMillis(10));
            worker.redis.close();
        }
    }

    @Test
    void repliesToRedisClientsStillHoldAfterANodeIsKilled() throws IOException, InterruptedException {
        var cluster = stage.shared(Cluster.Plan.of(3));
        String table = stage.ownTable();
        var victim = masterOf(cluster, table);
        var survivor = cluster.allBut(victim).get(0);
        workers.add(new Worker("jedis-sentinel", RedisClients.jedisSentinel(cluster.nodes(), table)));
        workers.add(new Worker("jedis", RedisClients.jedis(survivor, table)));
        workers.add(new Worker("jedis-cluster", RedisClients.jedisCluster(cluster.nodes(), table)));
        workers.add(new Worker("lettuce", RedisClients.lettuce(survivor, table)));
        workers.add(new Worker("lettuce-cluster", RedisClients.lettuceCluster(cluster.nodes(), table)));
        killAndVerify(cluster, table, victim, survivor);
    }

    @Test
    void repliesToClientsOfASplitDatabaseStillHoldAfterANodeIsKilled() throws IOException, InterruptedException {
        var program = installIoredis();
        var cluster = stage.shared(Cluster.Plan.of(3));
        // A split database: these clients take its eight partitions for one Redis server.
        String table = "split-database";
        cluster.client(PROGRESS_LIMIT)
                .admin()
                .createTable(CreateTableRequest.newBuilder()
                        .setName(table)
                        .setSinglePartition(true)
                        .setPartitions(SplitRedis.PARTITIONS)
                        .build());
        var victim = masterOf(cluster, table);
        var survivor = cluster.allBut(victim).get(0);
        workers.add(new Worker("ioredis", RedisClients.javascript(program, survivor, table)));
        workers.add(new Worker("jedis", RedisClients.jedis(survivor, table)));
        workers.add(new Worker("jedis-sentinel", RedisClients.jedisSentinel(cluster.nodes(), table)));
        workers.add(new Worker("lettuce", RedisClients.lettuce(survivor, table)));
        killAndVerify(cluster, table, victim, survivor);
    }

    private void killAndVerify(Cluster cluster, String table, ClusterNode victim, ClusterNode survivor)
            throws IOException, InterruptedException {
        awaitProgressOfAll();

        String sha;
        try (var redis = new RespClient(victim.redisAddress())) {
            sha = (String) redis.call("SCRIPT", "LOAD", "return 'loaded before the failover'");
        }

        cluster.kill(victim);
        awaitProgressOfAll();
        try (var redis = new RespClient(survivor.redisAddress())) {
            redis.call("SELECT", table);
            assertThat(redis.call("EVALSHA", sha, "1", COUNTER)).isEqualTo("loaded before the failover");
        }

        stop();
        assertThat(wrong).isEmpty();
        stage.say(
                "%d writes acknowledged, %d counted, %d perhaps; rounds: %s",
                acknowledged.size(),
                counted.get(),
                perhapsCounted.get(),
                workers.stream()
                        .map(worker -> worker.name + " " + worker.rounds)
                        .toList());
        try (var reader = RedisClients.jedis(survivor, table)) {
            acknowledged.forEach(
                    (key, value) -> assertThat(reader.get(key)).as(key).isEqualTo(value));
            assertThat(Long.parseLong(reader.get(COUNTER)))
                    .isBetween(counted.get(), counted.get() + perhapsCounted.get());
        }
    }

    /** The node to which Sentinel sends the clients of a table. */
    private static ClusterNode masterOf(Cluster cluster, String table) throws IOException {
        try (var redis = new RespClient(cluster.nodes().get(0).redisAddress())) {
            Await.until(
                    "the table has a master", () -> redis.call("SENTINEL", "get-master-addr-by-name", table) != null);
            var master = redis.call("SENTINEL", "get-master-addr-by-name", table);
            return cluster.nodes().stream()
                    .filter(node ->
                            List.of(node.host(), "" + node.ports().redis()).equals(master))
                    .findAny()
                    .orElseThrow(() -> new AssertionError("no node has the address " + master));
        }
    }

    /** Installs the client for Node.js with its packages, and returns its program. */
    private Path installIoredis() throws IOException {
        Prerequisites.require(Programs.find("npm").isPresent(), "Node.js with npm");
        for (String file : List.of("package.json", "package-lock.json", ".npmrc", "client.js")) {
            Files.copy(Path.of("src", "test", "resources", "redis-client", file), dir.resolve(file));
        }
        try (var npm = Program.of(
                dir, List.of("npm", "--prefix", dir.toString(), "ci", "--no-audit", "--no-fund"), Map.of())) {
            var result = npm.feed("").result();
            Prerequisites.require(result.status() == 0, "ioredis, which npm could not install: " + result.err());
        }
        return dir.resolve("client.js");
    }

    /** Returns when every client has completed many more rounds. */
    private void awaitProgressOfAll() {
        for (var worker : workers) {
            int before = worker.rounds.get();
            Await.until(
                    () -> worker.name + " continues; its last failure: " + worker.failure + "; wrong: " + wrong,
                    PROGRESS_LIMIT,
                    () -> worker.rounds.get() >= before + 30);
        }
    }
}
