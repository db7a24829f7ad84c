package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.client.AittaClient;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.DescribeTableRequest;
import io.aitta.proto.v1.DropTableRequest;
import io.aitta.proto.v1.RecordBackupRequest;
import io.aitta.proto.v1.Role;
import io.aitta.proto.v1.SplitTableRequest;
import io.aitta.tools.backup.BackupRepository;
import io.aitta.tools.backup.BackupSource;
import io.aitta.tools.backup.ContinuousBackup;
import io.aitta.tools.backup.Manifest;
import io.aitta.tools.backup.Manifest.Scope;
import io.aitta.tools.backup.RestorableRanges;
import io.aitta.tools.cli.Shell;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/**
 * A {@link Bank} runs while its table splits and the node of its coordinator is killed. A continuous backup runs
 * meanwhile, and restores to random times must all have the right total.
 */
@Timeout(900)
class TransactionsIT {
    /** Further faults of all kinds, in a cluster of its own: {@code -Daitta.transactions.faults=10}. */
    private static final int FAULTS = Integer.getInteger("aitta.transactions.faults", 0);

    private static final String TABLE = "bank";
    private static final Duration LIMIT = Duration.ofSeconds(90);
    private static final int RESTORES = 10;

    @RegisterExtension
    final Stage stage = new Stage();

    @TempDir
    private Path location;

    private Cluster cluster;
    private AittaClient client;

    @Test
    void theTotalHoldsThroughFaultsAndInRestoresToRandomTimes() throws IOException {
        cluster = FAULTS == 0
                ? stage.shared(Cluster.Plan.of(3))
                : stage.cluster(Cluster.Plan.of(3).withCuttableLinks()).start();
        client = cluster.client(LIMIT);
        client.admin()
                .createTable(CreateTableRequest.newBuilder()
                        .setName(TABLE)
                        .setPartitions(2)
                        .build());
        var options = new ContinuousBackup.Options(Scope.of(TABLE), Duration.ofMillis(500), Optional.empty());
        RestorableRanges.Range range;
        try (var repository = BackupRepository.in(location);
                var load = Load.on(cluster, TABLE, stage.random()).withTransactions(stage.random());
                var backup = new ContinuousBackup(
                        repository, BackupSource.of(client, Duration.ofSeconds(5)), options, listener())) {
            var running = CompletableFuture.runAsync(() -> run(backup), task -> new Thread(task, "backup").start());
            try {
                awaitRestorable(repository);
                disturb(load);
                load.verify();
                stage.say("%s", load.summary());
                range = awaitRestorable(repository);
            } finally {
                backup.stop();
                running.join();
            }
        }
        var states = new HashSet<Map<String, String>>();
        stage.random()
                .longs(RESTORES, range.fromMillis(), range.toMillis())
                .forEach(millis -> states.add(Bank.restore(
                        new Shell(cluster.endpoints()),
                        client,
                        location.toString(),
                        TABLE,
                        Instant.ofEpochMilli(millis))));
        stage.say(
                "%d restores between %s have the right total, and %d different states", RESTORES, range, states.size());
        assertThat(states).hasSizeGreaterThan(1);
        drop(TABLE);
        drop(Bank.RESTORED_TABLE);
    }

    private void disturb(Load load) {
        client.admin()
                .splitTable(SplitTableRequest.newBuilder()
                        .setName(TABLE)
                        .setPartitions(4)
                        .build());
        Await.until("the table has split", LIMIT, () -> {
            load.awaitProgress(4);
            return cluster.partitionsOf(TABLE) == 4;
        });
        var victim = coordinator();
        load.awaitProgress(4);
        stage.say("kills %s, which has the coordinator", victim);
        cluster.kill(victim);
        load.awaitProgress();
        cluster.restart(victim);
        var faults = new RandomFaults(cluster, stage.random(), fault -> stage.say("%s", fault));
        for (int i = 0; i < FAULTS; i++) {
            faults.inject();
            load.awaitProgress();
        }
        cluster.awaitWhole();
        load.awaitProgress();
    }

    private ClusterNode coordinator() {
        var request = DescribeTableRequest.newBuilder().setName(TABLE).build();
        var primaries = new ArrayList<String>();
        Await.until("the coordinator has a primary", LIMIT, () -> {
            client.admin().describeTable(request).getTable().getCoordinator().getReplicasList().stream()
                    .filter(replica -> replica.getRole() == Role.ROLE_PRIMARY)
                    .forEach(replica -> primaries.add(replica.getNode()));
            return !primaries.isEmpty();
        });
        return cluster.node(primaries.get(0));
    }

    private static void run(ContinuousBackup backup) {
        try {
            backup.run();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private ContinuousBackup.Listener listener() {
        return new ContinuousBackup.Listener() {
            @Override
            public void backedUp(Manifest backup) {
                stage.say("full backup %d is complete", backup.number());
            }

            @Override
            public void record(RecordBackupRequest request) {}

            @Override
            public void note(String sentence) {
                stage.say("the backup says: %s", sentence);
            }
        };
    }

    /** Waits until the present can be restored. No fault may have left a gap. */
    private RestorableRanges.Range awaitRestorable(BackupRepository repository) {
        long now = System.currentTimeMillis();
        Await.until(
                "the backup reaches the present",
                LIMIT,
                () -> rangesOf(repository).stream().anyMatch(range -> range.toMillis() >= now));
        var ranges = rangesOf(repository);
        assertThat(ranges).hasSize(1);
        return ranges.get(0);
    }

    private static List<RestorableRanges.Range> rangesOf(BackupRepository repository) {
        try {
            return RestorableRanges.of(repository, repository.catalog(), Scope.of(TABLE))
                    .map(RestorableRanges::ranges)
                    .orElse(List.of());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private void drop(String table) {
        client.admin().dropTable(DropTableRequest.newBuilder().setName(table).build());
    }
}
