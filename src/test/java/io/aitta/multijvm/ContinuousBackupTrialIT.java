package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.JsonNode;
import io.aitta.Await;
import io.aitta.client.AittaException;
import io.aitta.client.AittaTable;
import io.aitta.client.KeyRange;
import io.aitta.client.ScanOptions;
import io.aitta.platform.config.Directories;
import io.aitta.tools.cli.Shell;
import io.aitta.tools.s3.SeaweedFs;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.function.Predicate;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import redis.clients.jedis.Jedis;

/**
 * Measures what a continuous backup loses. Under load, SeaweedFS is stopped for a while, and the backup's process is
 * killed. Then come FLUSHALL and a restore to the second before, and the loss of all disks and a restore into a new
 * cluster. It prints its figures, and takes about two minutes more than the outage.
 */
@EnabledIfSystemProperty(
        named = ContinuousBackupTrialIT.OUTAGE,
        matches = "\\d+",
        disabledReason = "a measurement: set -D" + ContinuousBackupTrialIT.OUTAGE + "=60")
@Timeout(1_800)
@Tag("forked")
class ContinuousBackupTrialIT {
    static final String OUTAGE = "aitta.backup.outage.seconds";

    private static final String LOCATION = "s3://" + SeaweedFs.BUCKET + "/trial";
    private static final Duration LIMIT = Duration.ofMinutes(2);
    private static final Duration MAX_LOSS = Duration.ofSeconds(5);
    private static final int WRITERS = 8;

    /** A write of a key of its own. The times are those of this machine, on which the nodes run too. */
    private record Write(String key, long sentMillis, long acknowledgedMillis) {}

    @RegisterExtension
    final Stage stage = new Stage();

    @TempDir
    private Path dir;

    private final Queue<Write> acknowledged = new ConcurrentLinkedQueue<>();
    private final List<Thread> writers = new ArrayList<>();
    private volatile boolean isWriting = true;
    private SeaweedFs s3;
    private BackupProcess backup;

    @AfterEach
    void stopAll() throws Exception {
        stopWriters();
        if (backup != null) {
            killBackup();
        }
        if (s3 != null) {
            s3.close();
        }
    }

    @Test
    void aFlushAndTheLossOfAllDisksCostSecondsOfWrites() throws Exception {
        s3 = new SeaweedFs(Files.createDirectory(dir.resolve("s3")));
        var cluster = stage.cluster(Cluster.Plan.forked(3)).start();
        cluster.awaitWhole();
        s3.awaitReady();
        startWriters(cluster.client(Duration.ofSeconds(10)).table("default"));
        startBackup(cluster);
        backup.awaitRestorable(Instant.now());

        long inOutage = stopS3ForAWhile(cluster);
        killBackup();
        startBackup(cluster);
        long flushed = flushAll(cluster);
        backup.awaitRestorable(Instant.ofEpochMilli(flushed));

        var findings = json(cluster, "backup search " + LOCATION).get("findings");
        assertThat(findings.findValuesAsText("kind")).containsExactly("flush");
        var second =
                Instant.parse(findings.get(0).get("restore_until").asText()).truncatedTo(ChronoUnit.SECONDS);
        restoresExactly(cluster, "before-flush", second.toEpochMilli());
        restoresExactly(cluster, "in-outage", inOutage);
        // The restored tables have gone into the log too.
        backup.awaitRestorable(Instant.now());
        Await.pass(Duration.ofMillis(3_000 + stage.random().nextInt(2_000)));

        killBackup();
        cluster.killAll();
        stopWriters();
        for (var node : cluster.nodes()) {
            Directories.delete(node.dataDir());
        }
        restoresIntoANewCluster(flushed);
    }

    /** Returns a time in the middle of the outage. */
    private long stopS3ForAWhile(Cluster cluster) throws IOException {
        var half = Duration.ofSeconds(Long.getLong(OUTAGE)).dividedBy(2);
        s3.stop();
        Await.pass(half);
        long middle = System.currentTimeMillis();
        Await.pass(half);
        s3.start();
        s3.awaitReady();
        long back = System.currentTimeMillis();
        backup.awaitRestorable(Instant.ofEpochMilli(back));
        stage.say("the backup has caught up %,d ms after S3 was back", System.currentTimeMillis() - back);
        return middle;
    }

    private static long flushAll(Cluster cluster) {
        var address = cluster.node(1).redisAddress();
        try (var redis = new Jedis(address.getHostString(), address.getPort(), (int) LIMIT.toMillis())) {
            redis.flushAll();
        }
        return System.currentTimeMillis();
    }

    private void restoresExactly(Cluster cluster, String as, long untilMillis) {
        var result = json(
                cluster,
                "restore " + LOCATION + " -t default --as " + as + " --until " + Instant.ofEpochMilli(untilMillis));
        var keys = keysOf(cluster, as);
        assertThat(writes(write -> write.acknowledgedMillis() < untilMillis && !keys.contains(write.key())))
                .as("earlier writes that are missing")
                .isEmpty();
        assertThat(writes(write -> write.sentMillis() > untilMillis && keys.contains(write.key())))
                .as("later writes that are restored")
                .isEmpty();
        stage.say(
                "%s: %,d keys restored exactly, in %,d ms",
                as, keys.size(), result.get("millis").asLong());
    }

    private void restoresIntoANewCluster(long flushedMillis) {
        var another = stage.shared(Cluster.Plan.forked(3));
        var result = json(another, "restore " + LOCATION);
        var keys = keysOf(another, "default");
        var lost = writes(write -> write.sentMillis() > flushedMillis && !keys.contains(write.key()));
        var times = lost.stream().mapToLong(Write::acknowledgedMillis).summaryStatistics();
        var all = acknowledged.stream().mapToLong(Write::acknowledgedMillis).summaryStatistics();
        var loss = Duration.ofMillis(lost.isEmpty() ? 0 : all.getMax() - times.getMin());
        stage.say(
                "new cluster: %,d keys restored in %,d ms; lost are %,d writes of the last %,d ms, at %,d writes/s",
                keys.size(),
                result.get("millis").asLong(),
                lost.size(),
                loss.toMillis(),
                all.getCount() * 1_000 / (all.getMax() - all.getMin()));
        assertThat(keys).isNotEmpty();
        assertThat(loss).isLessThan(MAX_LOSS);
    }

    private List<Write> writes(Predicate<Write> wanted) {
        return acknowledged.stream().filter(wanted).toList();
    }

    private static Set<String> keysOf(Cluster cluster, String table) {
        var keys = new HashSet<String>();
        try (var scan = cluster.client(LIMIT).table(table).scan(KeyRange.all(), ScanOptions.DEFAULT.keysOnly())) {
            scan.forEachRemaining(entry -> keys.add(entry.key().toStringUtf8()));
        }
        return keys;
    }

    private void startWriters(AittaTable table) {
        for (int number = 0; number < WRITERS; number++) {
            String prefix = "writer-" + number + "-";
            var thread = new Thread(() -> write(table, prefix), prefix);
            writers.add(thread);
            thread.start();
        }
    }

    private void write(AittaTable table, String prefix) {
        for (int i = 0; isWriting; i++) {
            long sent = System.currentTimeMillis();
            try {
                table.set(prefix + i, "x".repeat(200)).await();
                acknowledged.add(new Write(prefix + i, sent, System.currentTimeMillis()));
            } catch (AittaException notAcknowledged) {
                // An unacknowledged write may be restored or not, so it is not recorded.
            }
        }
    }

    private void stopWriters() throws InterruptedException {
        isWriting = false;
        for (var writer : writers) {
            writer.interrupt();
            writer.join();
        }
    }

    private void startBackup(Cluster cluster) {
        backup = new BackupProcess(cluster, LOCATION, s3.environment(), dir, LIMIT);
    }

    private void killBackup() {
        backup.close();
        stage.say("the backup has printed:%n%s", backup.printed());
        backup = null;
    }

    private JsonNode json(Cluster cluster, String line) {
        var result = new Shell(cluster.endpoints())
                .withEnvironment(s3.environment())
                .runLine("--timeout 60s -o json " + line);
        assertThat(result.status()).as(result.err()).isZero();
        return result.json();
    }
}
