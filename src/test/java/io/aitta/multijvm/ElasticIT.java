package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.common.KeyHash;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.GetInfoRequest;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.Replica;
import io.aitta.proto.v1.Role;
import io.aitta.proto.v1.SplitTableRequest;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Nodes and replicas are added, moved, removed and lost while clients use the cluster. No request fails; some are slower. */
@Timeout(600)
@Tag("timing")
class ElasticIT {
    /** Number of primaries to transfer. More: {@code mvn verify -Pslow -Dit.test=ElasticIT -Daitta.elastic.transfers=100}. */
    private static final int TRANSFERS = Integer.getInteger("aitta.elastic.transfers", 16);
    /** Operations per second of the benchmark. */
    private static final double RATE = Integer.getInteger("aitta.elastic.rate", 100);

    /** Longer than a failover after a kill takes. */
    private static final Duration DEADLINE = Timing.allowed(Duration.ofSeconds(15));

    private static final String TABLE = "default";

    @RegisterExtension
    final Stage stage = new Stage();

    @Test
    void aClusterGrowsMovesRepairsAndShrinksUnderLoadWithoutOneFailedRequest() throws Exception {
        var cluster = stage.cluster(Cluster.Plan.of(3)
                        .with(
                                "aitta.orchestrator.repair-after=3s",
                                "aitta.orchestrator.return-primary-after=2s",
                                "aitta.table.default-partitions=2"))
                .start();
        var commands = new AdminCommands(cluster);
        // The benchmark has its own table, because it writes before the load starts to watch the default table,
        // and that watch must see every write.
        cluster.client(DEADLINE)
                .admin()
                .createTable(CreateTableRequest.newBuilder().setName("bench").build());

        fill(cluster);
        var bench = new PhasedBench(cluster, "bench", DEADLINE, RATE);
        try (var load = Load.on(cluster, TABLE, stage.random(), DEADLINE)) {
            bench.during("quiet", () -> Await.pass(Duration.ofSeconds(5)));
            assertThat(cluster.partitionsOf("bench"))
                    .as("partitions on three nodes")
                    .isOne();
            bench.during("grows from 3 to 6 nodes", () -> {
                // One at a time: on two cores, JVMs that start together starve the running nodes.
                IntStream.range(0, 3).forEach(added -> cluster.grow(1));
                cluster.client(DEADLINE)
                        .admin()
                        .splitTable(SplitTableRequest.newBuilder()
                                .setName("bench")
                                .setPartitions(16)
                                .build());
                awaitEven(cluster);
                commands.awaitSettled();
            });
            load.awaitProgress();
            bench.during("primaries transferred", () -> transfer(cluster, commands));
            var waits = commands.transferMillis();
            bench.during("from 3 to 5 replicas", () -> {
                commands.setReplicas("bench", 5);
                commands.awaitSettled();
            });
            load.awaitProgress();
            bench.during("from 5 to 3 replicas", () -> {
                commands.setReplicas("bench", 3);
                commands.awaitSettled();
            });
            bench.during("a node drained and removed", () -> {
                var leaving = cluster.node("n2");
                commands.drain(leaving);
                Await.until("n2 is empty", Duration.ofSeconds(60), () -> commands.replicasOn(leaving) == 0);
                commands.remove(leaving);
                leaving.awaitExit();
                cluster.forget(leaving);
            });
            load.awaitProgress();
            bench.during("a node killed for good", () -> {
                var lost = cluster.node("n3");
                cluster.kill(lost);
                cluster.forget(lost);
                Await.until("n3 is replaced", Duration.ofSeconds(60), () -> commands.replicasOn(lost) == 0);
                commands.awaitSettled();
            });
            bench.during("quiet again", () -> {});
            load.awaitProgress();
            stage.say("%s", bench.table());
            stage.say(
                    "%d primary transfers; requests waited: p50 %.1f, p90 %.1f, p99 %.1f, max %.1f ms",
                    waits.size(), rank(waits, 50), rank(waits, 90), rank(waits, 99), rank(waits, 100));
            stage.say("%s", load.summary());
            bench.verify();
            assertThat(load.failures()).as("requests that failed").isEmpty();
            load.verify();
        }
    }

    /** Writes 8 MiB, so that moves have something to copy. */
    private void fill(Cluster cluster) {
        var table = cluster.client(DEADLINE).table("bench");
        var value = new byte[2_048];
        for (int first = 0; first < 4_096; first += 128) {
            IntStream.range(first, first + 128)
                    .mapToObj(i -> {
                        stage.random().nextBytes(value);
                        return table.set(ByteString.copyFromUtf8("ballast" + i), ByteString.copyFrom(value));
                    })
                    .toList()
                    .forEach(write -> write.await());
        }
    }

    /** Waits until each of six nodes has half of the table's slots, and two or three of its sixteen primaries. */
    private void awaitEven(Cluster cluster) {
        var slots = new TreeMap<String, Integer>();
        var primaries = new TreeMap<String, Integer>();
        Await.until(
                () -> "slots " + slots + " and primaries " + primaries + " are even", Duration.ofSeconds(120), () -> {
                    slots.clear();
                    primaries.clear();
                    cluster.topology().getPartitionsList().stream()
                            .filter(one -> one.getTable().equals("bench"))
                            .forEach(one -> one.getReplicasList().forEach(replica -> {
                                slots.merge(
                                        replica.getNode(), one.getLastSlot() - one.getFirstSlot() + 1, Integer::sum);
                                primaries.merge(
                                        replica.getNode(),
                                        replica.getRole() == Role.ROLE_PRIMARY ? 1 : 0,
                                        Integer::sum);
                            }));
                    return Collections.frequency(slots.values(), KeyHash.SLOTS / 2) == 6
                            && Set.of(2, 3).containsAll(primaries.values());
                });
        var sizes = cluster
                .client(DEADLINE)
                .admin()
                .getInfo(GetInfoRequest.newBuilder().setTable("bench").build())
                .getNodesList()
                .stream()
                .flatMap(node -> node.getTablesList().stream())
                .map(table -> table.getStoreBytes() >> 10)
                .toList();
        stage.say("slots %s, primaries %s, estimated KiB %s", slots, primaries, sizes);
    }

    /** The percentile, by the nearest-rank method. */
    private static double rank(List<Double> sorted, int percent) {
        return sorted.get((sorted.size() * percent + 99) / 100 - 1);
    }

    /** Transfers the primary of one partition after the other to one of its secondaries, {@link #TRANSFERS} times. */
    private void transfer(Cluster cluster, AdminCommands commands) {
        for (int i = 0; i < TRANSFERS; i++) {
            List<Partition> partitions = cluster.topology().getPartitionsList().stream()
                    .filter(one -> one.getTable().equals("bench"))
                    .toList();
            var partition = partitions.get(i % partitions.size());
            var target = partition.getReplicasList().stream()
                    .filter(replica -> replica.getRole() == Role.ROLE_SECONDARY)
                    .map(Replica::getNode)
                    .skip(stage.random().nextInt(2))
                    .findFirst()
                    .orElseThrow();
            commands.transferPrimary("bench", partition.getPartition(), target);
        }
    }
}
