package io.aitta.storage.rocksdb;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.Await;
import io.aitta.LoopDisk;
import io.aitta.common.PartitionId;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Checks what the store and the node's health check report when a disk accepts no writes. */
class DiskMonitorTest {
    private static final long CACHE = 1 << 20;

    @TempDir
    Path dir;

    @Test
    void aHealthyDiskReportsNothing() {
        try (var store = open(dir.resolve("store"));
                var watch = new DiskMonitor(store, List.of(dir), 0, 0, space -> {})) {
            fill(store, 10);
            store.flush();
            assertThat(watch.trouble()).isEmpty();
            assertThat(watch.needsReopening()).isFalse();
        }
    }

    @Test
    void lowSpaceIsReportedWithTheRemainingAmount() {
        try (var store = open(dir.resolve("store"));
                var watch = new DiskMonitor(store, List.of(dir), Long.MAX_VALUE, Long.MAX_VALUE, space -> {})) {
            Await.until("low space", () -> watch.trouble().isPresent());
            assertThat(watch.trouble().orElseThrow()).contains("the disk of " + dir + " is full", "bytes are left");
            assertThat(watch.needsReopening()).isFalse();
        }
    }

    @Test
    void theListenerGetsTheLevelOfFreeSpace() {
        var told = new ConcurrentLinkedQueue<DiskSpace>();
        try (var store = open(dir.resolve("store"));
                var watch = new DiskMonitor(store, List.of(dir), 0, Long.MAX_VALUE, told::add)) {
            Await.until("low space", () -> told.contains(DiskSpace.LOW));
            assertThat(watch.trouble()).as("it can delete, so it is ready").isEmpty();
        }
    }

    /** A node that cannot catch up would also miss the deletes that free its disk. */
    @Test
    void aSmallSnapshotMayUseTheReserve() {
        try (var store = open(dir.resolve("store"));
                var watch = new DiskMonitor(store, List.of(dir), 0, Long.MAX_VALUE, space -> {})) {
            Await.until("no space for a large snapshot", () -> !watch.hasSpaceForSnapshot(Long.MAX_VALUE));
            assertThat(watch.hasSpaceForSnapshot(1 << 20)).isTrue();
        }
    }

    /** For example, the system may not allow another thread for the listener's work. */
    @Test
    void theListenerIsCalledAgainAfterItHasFailed() {
        var told = new ConcurrentLinkedQueue<DiskSpace>();
        try (var store = open(dir.resolve("store"));
                var watch = new DiskMonitor(store, List.of(dir), 0, 0, space -> {
                    told.add(space);
                    throw new OutOfMemoryError("unable to create native thread, as the test wants it");
                })) {
            Await.until("the next check", () -> told.size() > 1);
            assertThat(watch.trouble()).isEmpty();
        }
    }

    /** Moves the store's files away, so that it cannot write. This is like a lost disk. */
    @Test
    void anUnwritableDiskIsReportedUntilTheStoreIsReopened() throws IOException {
        Path there = dir.resolve("store");
        Path elsewhere = dir.resolve("elsewhere");
        var store = open(there);
        try (var watch = new DiskMonitor(store, List.of(dir), 0, 0, space -> {})) {
            fill(store, 10);
            Files.move(there, elsewhere);
            assertThatThrownBy(store::flush).isInstanceOf(StoreException.class);
            assertThat(watch.trouble().orElseThrow()).contains("the store cannot write to its disk");
            assertThat(watch.needsReopening()).isTrue();
            Files.move(elsewhere, there);
        }
        assertThatThrownBy(store::close).isInstanceOf(StoreException.class);
        try (var again = open(there);
                var watch = new DiskMonitor(again, List.of(dir), 0, 0, space -> {})) {
            fill(again, 10);
            again.flush();
            assertThat(watch.trouble()).isEmpty();
        }
    }

    @Test
    @Tag("slow")
    void aFullDiskIsReportedUntilSpaceIsFreed() {
        try (var small = LoopDisk.mount(dir.resolve("disk"), 32)) {
            try (var store = open(small.path().resolve("store"));
                    var watch = new DiskMonitor(store, List.of(small.path()), 0, 0, space -> {})) {
                fill(store, 10);
                store.flush();
                small.fill();
                fill(store, 100);
                assertThatThrownBy(store::flush)
                        .isInstanceOf(StoreException.class)
                        .hasMessageContaining("No space left on device");
                assertThat(watch.trouble().orElseThrow()).contains("No space left on device");
                assertThat(watch.needsReopening()).isFalse();
                small.releaseSpace();
                Await.until("free space again", () -> watch.trouble().isEmpty());
                store.flush();
            }
        }
    }

    @Test
    @Tag("slow")
    void onlyTheReserveOfTheStoresDiskGrowsWithTheStore() {
        long storeBytes = 10L << 30;
        var told = new ConcurrentLinkedQueue<DiskSpace>();
        try (var small = LoopDisk.mount(dir.resolve("disk"), 32);
                var store = open(dir.resolve("store"))) {
            var journalOnSmall = List.of(dir, small.path());
            try (var watch = new DiskMonitor(store, () -> storeBytes, journalOnSmall, 0, 1 << 20, told::add)) {
                Await.until("a check", () -> !told.isEmpty());
                assertThat(told).containsOnly(DiskSpace.ENOUGH);
                assertThat(watch.disks()).map(DiskMonitor.Disk::reserveBytes).containsExactly(65L << 20, 1L << 20);
                assertThat(watch.hasSpaceForSnapshot(storeBytes)).isTrue();
            }
            var storeOnSmall = List.of(small.path(), dir);
            try (var watch = new DiskMonitor(store, () -> storeBytes, storeOnSmall, 0, 1 << 20, told::add)) {
                Await.until("low space", () -> told.contains(DiskSpace.LOW));
                assertThat(watch.disks()).map(DiskMonitor.Disk::isFull).containsExactly(true, false);
            }
        }
    }

    private static void fill(RocksStore store, int entries) {
        var replica = store.replica(new PartitionId("t", 1, 0));
        var random = new Random(7);
        for (int i = 0; i < entries; i++) {
            byte[] value = new byte[1_000];
            random.nextBytes(value);
            Writes.apply(replica, Writes.set("key-" + i, value));
        }
    }

    private static RocksStore open(Path directory) {
        return RocksStore.open(directory, CACHE, CACHE);
    }
}
