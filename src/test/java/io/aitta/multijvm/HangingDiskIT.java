package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.client.AittaException;
import io.aitta.client.AittaTable;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** The disks with binlogs and stores become slow, and then stop answering: first the disk of one node, then all disks. */
@Timeout(240)
class HangingDiskIT {
    /** Deadline of each operation, with all its retries. A write on slow disks takes seconds. */
    private static final Duration DEADLINE = Duration.ofSeconds(10);

    private static final Duration TAKE_OVER = Duration.ofSeconds(5);

    @RegisterExtension
    final Stage stage = new Stage();

    @Test
    void writesGoOnOrAreRefusedWithTheReasonAndEverythingRecovers() throws Exception {
        var cluster = stage.cluster(Cluster.Plan.of(3).with("aitta.table.default-partitions=4"));
        try (var disk1 = StoppableDisk.mount(cluster.node(1).dataDir());
                var disk2 = StoppableDisk.mount(cluster.node(2).dataDir());
                var disk3 = StoppableDisk.mount(cluster.node(3).dataDir());
                cluster) {
            cluster.start();
            var all = List.of(disk1, disk2, disk3);
            try (var load = Load.on(cluster, "default", stage.random(), DEADLINE)) {
                clientsAreServedWhileSlow(List.of(disk1), 2, Duration.ofMillis(50), load);
                clientsAreServedWhileSlow(List.of(disk1), 4, Duration.ofSeconds(1), load);
                clientsAreServedWhileSlow(all, 2, Duration.ofMillis(50), load);
                clientsAreServedWhileSlow(all, 8, Duration.ofSeconds(1), load);
                othersTakeOverFrom(disk1, cluster);
                load.goesOn();
                writesAreRefusedWhileHanging(List.of(disk1, disk2), cluster);
                load.goesOn();
                writesAreRefusedWhileHanging(all, cluster);
                load.goesOn();
                load.verify();
                stage.say(load.summary());
            }
        }
    }

    private void clientsAreServedWhileSlow(List<StoppableDisk> disks, int seconds, Duration delay, Load load)
            throws Exception {
        for (var disk : disks) {
            disk.beSlowFor(seconds, delay);
        }
        load.goesOn(1);
        for (var disk : disks) {
            disk.awaitAnswers();
        }
        assertThat(load.failures())
                .as("%d disks with delays of %s", disks.size(), delay)
                .isEmpty();
    }

    private void othersTakeOverFrom(StoppableDisk disk, Cluster cluster) throws Exception {
        var table = cluster.client(Load.DEADLINE).table("default");
        assertThat(cluster.primariesOn(cluster.node(1))).isPositive();
        long begin = System.nanoTime();
        disk.hangFor(10);
        Await.until("others are primary of all partitions", TAKE_OVER, () -> IntStream.range(0, 32)
                .allMatch(i -> failureOfWrite(table, "key " + i).isEmpty()));
        var took = Duration.ofNanos(System.nanoTime() - begin);
        stage.say("a disk hangs; all can be written after %d ms", took.toMillis());
        // Await accepts an attempt that succeeds after its limit.
        assertThat(took).isLessThan(TAKE_OVER);
        assertThat(disk.answers()).isFalse();
        disk.awaitAnswers();
        cluster.awaitWhole();
    }

    private void writesAreRefusedWhileHanging(List<StoppableDisk> disks, Cluster cluster) throws Exception {
        var table = cluster.client(Load.DEADLINE).table("default");
        for (var disk : disks) {
            disk.hangFor(10);
        }
        Await.until("a write is refused with the reason", Duration.ofSeconds(9), () -> failureOfWrite(table, "key")
                .filter(failure -> failure.reason().equals("DISK_STALLED"))
                .isPresent());
        for (var disk : disks) {
            disk.awaitAnswers();
        }
        cluster.awaitWhole();
    }

    private static Optional<AittaException> failureOfWrite(AittaTable table, String key) {
        try {
            table.set(key, "value").await();
            return Optional.empty();
        } catch (AittaException failure) {
            return Optional.of(failure);
        }
    }
}
