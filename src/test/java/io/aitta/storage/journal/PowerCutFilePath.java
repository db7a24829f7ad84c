package io.aitta.storage.journal;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLock;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import org.h2.store.fs.FileBaseDefault;
import org.h2.store.fs.FilePath;
import org.h2.store.fs.FilePathWrapper;

/**
 * The file system {@code powercut:} for H2. It simulates a disk with a write cache: data that is not synced yet is only
 * in this process's memory. {@link #cut} cuts the power: of the unsynced data, some sectors of 512 bytes reach the
 * disk, in any order, or none at all.
 *
 * <p>Other tests cut the power of a real file system ({@link io.aitta.LoopDisk}), but that only drops whole pages which
 * were never written. It cannot tear or reorder the sectors of a write, or stop in the middle of an fsync, and those
 * are the faults that {@code ChecksummedFile} exists for.
 */
public final class PowerCutFilePath extends FilePathWrapper {
    static final int SECTOR = 512;
    private static final Map<String, CachedFile> FILES = new ConcurrentHashMap<>();

    static void register() {
        FilePath.register(new PowerCutFilePath());
    }

    /**
     * Cuts the power of all files below a directory.
     *
     * @param survivors the share of unsynced data that reaches the disk, from 0 (nothing) to 1 (all)
     */
    static void cut(String directory, double survivors, Random random) throws IOException {
        for (CachedFile file : new ArrayList<>(FILES.values())) {
            if (file.path.contains(directory)) {
                file.cut(survivors, random);
            }
        }
    }

    /**
     * Cuts the power of each file below a directory when it is synced for the n-th time from now, instead of syncing
     * it.
     */
    static void cutAtFsync(String directory, int n, double survivors, Random random) {
        for (CachedFile file : FILES.values()) {
            if (file.path.contains(directory)) {
                file.cutAtFsync(n, survivors, random);
            }
        }
    }

    @Override
    public String getScheme() {
        return "powercut";
    }

    @Override
    public FileChannel open(String mode) throws IOException {
        CachedFile file = new CachedFile(getBase().toString(), getBase().open(mode));
        FILES.put(file.path, file);
        return file;
    }

    private static final class CachedFile extends FileBaseDefault {
        private final String path;
        private final FileChannel disk;
        private final TreeMap<Long, byte[]> cache = new TreeMap<>();
        private long size;
        private boolean dead;
        private int fsyncsLeft = Integer.MAX_VALUE;
        private double survivorsThen;
        private Random randomThen;

        CachedFile(String path, FileChannel disk) throws IOException {
            this.path = path;
            this.disk = disk;
            this.size = disk.size();
        }

        synchronized void cutAtFsync(int n, double survivors, Random random) {
            fsyncsLeft = n;
            survivorsThen = survivors;
            randomThen = random;
        }

        synchronized void cut(double survivors, Random random) throws IOException {
            if (dead || !isOpen()) {
                return;
            }
            dead = true;
            long oldSize = disk.size();
            if (size < oldSize && random.nextDouble() < survivors) {
                disk.truncate(size);
            }
            List<Long> sectors = new ArrayList<>(cache.keySet());
            Collections.shuffle(sectors, random);
            for (long sector : sectors) {
                if (random.nextDouble() < survivors) {
                    writeSector(sector);
                }
            }
            FILES.remove(path, this);
            disk.close();
        }

        private void writeSector(long sector) throws IOException {
            int length = (int) Math.min(SECTOR, size - sector * SECTOR);
            if (length > 0) {
                disk.write(ByteBuffer.wrap(cache.get(sector), 0, length), sector * SECTOR);
            }
        }

        @Override
        public synchronized int read(ByteBuffer destination, long position) throws IOException {
            alive();
            if (position >= size) {
                return -1;
            }
            int length = (int) Math.min(destination.remaining(), size - position);
            for (int done = 0; done < length; ) {
                long at = position + done;
                byte[] sector = sector(at / SECTOR);
                int from = (int) (at % SECTOR);
                int n = Math.min(length - done, SECTOR - from);
                destination.put(sector, from, n);
                done += n;
            }
            return length;
        }

        private byte[] sector(long number) throws IOException {
            byte[] cached = cache.get(number);
            if (cached != null) {
                return cached;
            }
            byte[] bytes = new byte[SECTOR];
            ByteBuffer buffer = ByteBuffer.wrap(bytes);
            while (buffer.hasRemaining() && disk.read(buffer, number * SECTOR + buffer.position()) > 0) {}
            return bytes;
        }

        @Override
        public synchronized int write(ByteBuffer source, long position) throws IOException {
            alive();
            int length = source.remaining();
            for (int done = 0; done < length; ) {
                long at = position + done;
                byte[] sector = sector(at / SECTOR);
                int from = (int) (at % SECTOR);
                int n = Math.min(length - done, SECTOR - from);
                source.get(sector, from, n);
                cache.put(at / SECTOR, sector);
                done += n;
            }
            size = Math.max(size, position + length);
            return length;
        }

        @Override
        public synchronized void force(boolean metaData) throws IOException {
            alive();
            if (--fsyncsLeft == 0) {
                cut(survivorsThen, randomThen);
                alive();
            }
            if (disk.size() > size) {
                disk.truncate(size);
            }
            for (long sector : cache.keySet()) {
                writeSector(sector);
            }
            cache.clear();
        }

        @Override
        protected synchronized void implTruncate(long newSize) throws IOException {
            alive();
            if (newSize < size) {
                size = newSize;
                cache.tailMap((newSize + SECTOR - 1) / SECTOR).clear();
            }
        }

        @Override
        public synchronized long size() throws IOException {
            alive();
            return size;
        }

        @Override
        public FileLock tryLock(long position, long length, boolean shared) throws IOException {
            return disk.tryLock(position, length, shared);
        }

        @Override
        protected synchronized void implCloseChannel() throws IOException {
            if (!dead) {
                // Closing does not sync any data.
                FILES.remove(path, this);
                disk.close();
            }
        }

        private void alive() throws IOException {
            if (dead) {
                throw new IOException("the power is off");
            }
        }
    }
}
