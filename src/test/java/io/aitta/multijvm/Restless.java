package io.aitta.multijvm;

import io.aitta.Await;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.Replica;
import io.grpc.StatusRuntimeException;
import java.time.Duration;
import java.util.List;
import java.util.NoSuchElementException;
import java.util.Random;
import java.util.concurrent.atomic.AtomicInteger;

/** Moves replicas of a table and transfers its primaries all the time, whatever else happens to the cluster. */
final class Restless implements AutoCloseable {
    private static final Duration RECOVERY = Duration.ofSeconds(60);

    private final Cluster cluster;
    private final String table;
    private final Random random;
    private final Duration longestPause;
    private final AdminCommands commands;
    private final AtomicInteger accepted = new AtomicInteger();
    private final AtomicInteger rejected = new AtomicInteger();
    private final Thread thread = new Thread(this::run, "restless");
    private volatile String lastRejection = "none";
    private volatile boolean stopped;

    private Restless(Cluster cluster, String table, Random random, Duration longestPause) {
        this.cluster = cluster;
        this.table = table;
        this.random = random;
        this.longestPause = longestPause;
        this.commands = new AdminCommands(cluster);
        thread.setDaemon(true);
    }

    static Restless on(Cluster cluster, String table, Random random) {
        return on(cluster, table, random, Duration.ofSeconds(1));
    }

    /** @param longestPause between two admin commands */
    static Restless on(Cluster cluster, String table, Random random, Duration longestPause) {
        var restless = new Restless(cluster, table, random, longestPause);
        restless.thread.start();
        return restless;
    }

    private void run() {
        while (!stopped) {
            try {
                sendCommand();
                accepted.incrementAndGet();
            } catch (StatusRuntimeException | NoSuchElementException | AssertionError notNow) {
                // The partition is already moving, a node is down, or no node responds. The next request may succeed.
                rejected.incrementAndGet();
                lastRejection = notNow.toString();
            }
            Await.isSo(Duration.ofMillis(random.nextLong(longestPause.toMillis())), () -> stopped);
        }
    }

    private void sendCommand() {
        List<Partition> partitions = cluster.topology().getPartitionsList().stream()
                .filter(one -> one.getTable().equals(table))
                .toList();
        var partition = partitions.get(random.nextInt(partitions.size()));
        var holders = partition.getReplicasList().stream().map(Replica::getNode).toList();
        var from = holders.get(random.nextInt(holders.size()));
        var others = cluster.nodes().stream()
                .map(node -> node.id)
                .filter(id -> !holders.contains(id))
                .toList();
        if (random.nextInt(3) == 0 || others.isEmpty()) {
            commands.transferPrimary(table, partition.getPartition(), from);
            return;
        }
        var move = commands.migrate(table, partition.getPartition(), from, others.get(random.nextInt(others.size())));
        if (random.nextInt(4) == 0) {
            commands.cancel(move.getId());
        }
    }

    /** Returns when one more admin command has been accepted: call it when the cluster is whole again. */
    void awaitOneMore() {
        int before = accepted.get();
        Await.until(() -> "an admin command is accepted; " + summary(), RECOVERY, () -> accepted.get() > before);
    }

    String summary() {
        return "%s admin commands were accepted, %s were not, the last because of %s"
                .formatted(accepted, rejected, lastRejection);
    }

    @Override
    public void close() {
        stopped = true;
        try {
            thread.join(Duration.ofSeconds(30).toMillis());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
