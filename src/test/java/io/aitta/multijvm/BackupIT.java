package io.aitta.multijvm;

import static io.aitta.multijvm.Load.bytes;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.Tier;
import io.aitta.client.AittaException;
import io.aitta.client.AittaTable;
import io.aitta.client.ReadOutcome;
import io.aitta.client.SetOptions;
import io.aitta.platform.config.Directories;
import io.aitta.tools.backup.BackupRepository;
import io.aitta.tools.backup.BackupSource;
import io.aitta.tools.backup.Manifest;
import io.aitta.tools.backup.RestorableRanges;
import io.aitta.tools.backup.ScheduledBackup;
import io.aitta.tools.cli.Shell;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/** Loses all nodes of a cluster and restores its data from backups, and from a continuous backup. */
@Timeout(360)
class BackupIT {
    private static final String TABLE = "orders";
    private static final int FILLED = Tier.amount(5_000, 20_000);
    private static final int WRITERS = 4;
    private static final int READ_AT_ONCE = 500;
    private static final Duration LIFE = Duration.ofHours(1);
    private static final Duration LIMIT = Duration.ofSeconds(90);
    private static final Pattern BACKUP_METRIC =
            Pattern.compile("(?m)^aitta_backup_continuous_timestamp_seconds\\S* [1-9]");

    @RegisterExtension
    final Stage stage = new Stage();

    @TempDir
    private Path backups;

    @TempDir
    private Path continuous;

    /** The last acknowledged number of each key. Some keys are written once, the counters again and again. */
    private final Map<String, Integer> acknowledged = new ConcurrentHashMap<>();

    private final AtomicBoolean ended = new AtomicBoolean();
    private final List<Thread> writers = new ArrayList<>();

    @Test
    void afterTheLossOfAllNodesEveryWriteAcknowledgedBeforeTheBackupIsRestored() throws Exception {
        var cluster = stage.cluster(Cluster.Plan.of(3)).start();
        cluster.awaitWhole();
        assertThat(shell(cluster)
                        .runLine("--timeout 30s table create " + TABLE + " --partitions 8 --default-ttl 30d")
                        .status())
                .isZero();
        fill(cluster);
        long expiresAtMillis = System.currentTimeMillis() + LIFE.toMillis();
        cluster.client(Duration.ofSeconds(10))
                .table(TABLE)
                .set(bytes("expiring"), bytes("later"), SetOptions.DEFAULT.expiringAfter(LIFE))
                .await();
        Map<String, Integer> beforeBackup;
        Map<String, Integer> beforeLogEnd;
        var follow = new FutureTask<>(() -> shell(cluster)
                .runLine("--timeout 20s backup create " + continuous + " --follow --interval 500ms --retention 1d"));
        var backingUp = new Thread(follow, "continuous-backup");
        backingUp.start();
        try {
            writeOn(cluster);
            Await.until("the continuous backup reports", LIMIT, () -> follow.isDone() || hasBackupMetric(cluster));
            backUpWhileANodeIsKilled(cluster);
            int before = acknowledged.size();
            Await.until("more is written", Duration.ofSeconds(60), () -> acknowledged.size() > before + 200);
            beforeBackup = new HashMap<>(acknowledged);
            backUpWhatChanged(cluster);
            beforeLogEnd = new HashMap<>(acknowledged);
            long now = System.currentTimeMillis();
            Await.until("the changes are shipped", LIMIT, () -> follow.isDone() || restorableUntil() > now);
        } finally {
            backingUp.interrupt();
            ended.set(true);
            for (var writer : writers) {
                writer.join();
            }
        }

        assertThat(follow.get().out()).as(follow.get().err()).startsWith("backup 1 of 2 tables");
        assertThat(follow.get().status()).as(follow.get().err()).isZero();

        cluster.killAll();
        for (var node : cluster.nodes()) {
            Directories.delete(node.dataDir());
        }
        stage.say("nothing is left of the cluster");

        var another = stage.shared(Cluster.Plan.of(Tier.amount(1, 3)));
        restore(another);
        assertThat(another.partitionsOf(TABLE)).isEqualTo(5);
        findAll(another, beforeBackup);
        var table = another.client(Duration.ofSeconds(10)).table(TABLE);
        long left = table.timeToLive(bytes("expiring"))
                .await()
                .orElseThrow()
                .remaining()
                .orElseThrow()
                .toMillis();
        assertThat(System.currentTimeMillis() + left).isBetween(expiresAtMillis - 1_000, expiresAtMillis + 10_000);
        assertThat(shell(another).runLine("-o json table describe " + TABLE).out())
                .contains("2592000000");
        rejectsToOverwrite(another);

        var fromLog =
                shell(another).runLine("--timeout 20s restore " + continuous + " --table " + TABLE + " --overwrite");
        assertThat(fromLog.out()).as(fromLog.err()).contains("and its log until");
        findAll(another, beforeLogEnd);
    }

    private static boolean hasBackupMetric(Cluster cluster) {
        return cluster.nodes().stream()
                .flatMap(node -> node.get("/metrics").stream())
                .anyMatch(metrics -> BACKUP_METRIC.matcher(metrics.body()).find());
    }

    /** The end of the first range, so a gap in the log would keep it from advancing. */
    private long restorableUntil() {
        try (var repository = BackupRepository.in(continuous)) {
            return RestorableRanges.of(repository, repository.catalog(), Manifest.Scope.CLUSTER).stream()
                    .flatMap(restorable -> restorable.ranges().stream())
                    .mapToLong(RestorableRanges.Range::toMillis)
                    .findFirst()
                    .orElse(0);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static Shell shell(Cluster cluster) {
        return new Shell(cluster.endpoints());
    }

    private static ByteString value(int number) {
        return bytes(number + ":" + "x".repeat(200));
    }

    private void fill(Cluster cluster) {
        var table = cluster.client(Duration.ofSeconds(20)).table(TABLE);
        for (int from = 0; from < FILLED; from += READ_AT_ONCE) {
            var some = new ArrayList<Map.Entry<ByteString, ByteString>>();
            for (int i = from; i < from + READ_AT_ONCE; i++) {
                some.add(Map.entry(bytes("filled-" + i), value(i)));
                acknowledged.put("filled-" + i, i);
            }
            assertThat(table.multiSet(some).await())
                    .hasSize(READ_AT_ONCE)
                    .allMatch(outcome -> outcome instanceof io.aitta.client.WriteOutcome.Written);
        }
    }

    private void writeOn(Cluster cluster) {
        var table = cluster.client(Duration.ofSeconds(5)).table(TABLE);
        for (int i = 0; i < WRITERS; i++) {
            int number = i;
            var thread = new Thread(() -> write(table, number), "writer-" + i);
            thread.setDaemon(true);
            writers.add(thread);
            thread.start();
        }
    }

    private void write(AittaTable table, int writer) {
        for (int i = 0; !ended.get(); i++) {
            String key = i % 4 == 0 ? "counter-" + writer : "once-" + writer + "-" + i;
            try {
                table.set(bytes(key), value(i)).await();
                acknowledged.put(key, i);
            } catch (AittaException notAcknowledged) {
                // An unacknowledged write may be lost, so it is not recorded.
            }
            // At full speed, the writers would starve the backup and the other tests.
            Await.pass(Duration.ofMillis(50));
        }
    }

    /** The backup waits while the node is killed, so the kill always happens in the middle of the backup. */
    private void backUpWhileANodeIsKilled(Cluster cluster) throws IOException {
        var before = new HashMap<>(acknowledged);
        var victim = cluster.withMostPrimaries();
        var killed = new AtomicBoolean();
        var directory = BackupRepository.in(backups.resolve("shop"));
        long begun = System.nanoTime();
        var backup = new ScheduledBackup(
                directory,
                BackupSource.of(cluster.client(Duration.ofSeconds(10)), Duration.ofSeconds(10)),
                ScheduledBackup.Options.of(Manifest.Scope.CLUSTER),
                now -> {
                    if (now.events() > 1_000 && !killed.getAndSet(true)) {
                        assertThat(now.partitionsDone()).isLessThan(now.partitions());
                        stage.say("kills %s after %d keys of the backup", victim, now.events());
                        cluster.kill(victim);
                    }
                },
                trouble -> stage.say("%s", trouble));
        var manifest = backup.run();
        double seconds = (System.nanoTime() - begun) / 1e9;
        assertThat(killed).isTrue();
        assertThat(manifest.holdsAllData()).isTrue();
        assertThat(manifest.events()).isGreaterThanOrEqualTo(before.size());
        stage.say(
                "whole backup under load, with the loss of a node: %,d keys, %,d bytes in %.2f s (%,.0f keys/s)",
                manifest.events(), manifest.bytes(), seconds, manifest.events() / seconds);
    }

    private void backUpWhatChanged(Cluster cluster) {
        var made = shell(cluster).runLine("--timeout 20s backup create " + backups.resolve("shop"));
        assertThat(made.status()).as(made.err()).isZero();
        assertThat(made.out()).contains("backup 2").contains(" changes, ");
        stage.say("%s%s", made.err(), made.out().strip());
        var verified = shell(cluster).runLine("backup verify " + backups.resolve("shop"));
        assertThat(verified.out()).as(verified.err()).contains("2 backups", "no corruption found");
        assertThat(verified.status()).isZero();
        var described = shell(cluster).runLine("backup describe " + backups.resolve("shop"));
        assertThat(described.out()).contains("backup 2").contains(TABLE);
        assertThat(shell(cluster)
                        .runLine("backup list " + backups.resolve("shop"))
                        .out())
                .contains("changes")
                .contains("whole");
    }

    private void restore(Cluster cluster) {
        var restored = shell(cluster)
                .runLine("--timeout 20s restore " + backups.resolve("shop") + " --table " + TABLE + " --partitions 5");
        assertThat(restored.status()).as(restored.err()).isZero();
        stage.say("%s", restored.out().strip());
    }

    private void findAll(Cluster cluster, Map<String, Integer> expected) {
        var table = cluster.client(Duration.ofSeconds(20)).table(TABLE);
        var keys = new ArrayList<>(expected.keySet());
        for (int from = 0; from < keys.size(); from += READ_AT_ONCE) {
            var some = keys.subList(from, Math.min(keys.size(), from + READ_AT_ONCE));
            var found = table.multiGet(some.stream().map(Load::bytes).toList()).await();
            for (int i = 0; i < some.size(); i++) {
                String key = some.get(i);
                assertThat(found.get(i)).as("the acknowledged write of %s", key).isInstanceOf(ReadOutcome.Found.class);
                String text = ((ReadOutcome.Found) found.get(i)).value().utf8();
                int number = Integer.parseInt(text.substring(0, text.indexOf(':')));
                // The backup may also contain writes from after it began.
                assertThat(number).as(key).isGreaterThanOrEqualTo(expected.get(key));
                assertThat(text).isEqualTo(value(number).toStringUtf8());
            }
        }
        stage.say("all %,d keys that were acknowledged before the backup are there", keys.size());
    }

    private void rejectsToOverwrite(Cluster cluster) throws IOException {
        var again = shell(cluster).runLine("restore " + backups.resolve("shop") + " --table " + TABLE);
        assertThat(again.status()).isEqualTo(3);
        assertThat(again.err()).contains("has data", "--overwrite");
        Path file;
        try (var files = Files.walk(backups)) {
            file = files.filter(one -> one.toString().endsWith("00003.records"))
                    .findFirst()
                    .orElseThrow();
        }
        byte[] content = Files.readAllBytes(file);
        content[content.length / 2] ^= 1;
        Files.write(file, content);
        var corrupt = shell(cluster).runLine("backup verify " + backups.resolve("shop"));
        assertThat(corrupt.status()).isEqualTo(3);
        assertThat(corrupt.err()).contains(file.toString());
    }
}
