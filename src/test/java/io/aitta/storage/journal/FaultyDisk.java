package io.aitta.storage.journal;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.OpenOption;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Arrays;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import org.h2.store.fs.FileBaseDefault;

/**
 * A disk for segment files that behaves as badly as Linux may. The real files stand for the page cache; what is on the
 * disk is in memory. A power cut keeps some of the unsynced sectors, loses files whose directory was not synced, and
 * brings deleted ones back. A failed fsync writes some sectors, and marks all as clean: they can still be read, and a
 * later fsync succeeds without writing them.
 */
final class FaultyDisk implements Segment.Disk {
    private static final int SECTOR = 512;

    private static final class Stored {
        byte[] content = new byte[0];
        final BitSet dirty = new BitSet();
        boolean isNamed;
    }

    private final Random random;
    private final Map<Path, Stored> files = new TreeMap<>();
    private int operationsLeft = Integer.MAX_VALUE;
    private boolean failsForGood;
    private boolean isDead;

    FaultyDisk(Random random) {
        this.random = random;
    }

    /** Lets the n-th write, truncation or fsync from now fail, and all later ones too if {@code forGood}. */
    synchronized void failAt(int n, boolean forGood) {
        operationsLeft = n;
        failsForGood = forGood;
    }

    /** From now on the process changes nothing, as if it had been killed. */
    synchronized void kill() {
        isDead = true;
    }

    /** For a new process. All files must have been closed. */
    synchronized void restart(boolean afterPowerCut) throws IOException {
        isDead = false;
        operationsLeft = Integer.MAX_VALUE;
        if (!afterPowerCut) {
            return;
        }
        double survivors = random.nextInt(4) / 3.0;
        for (var file : files.entrySet()) {
            if (Files.exists(file.getKey())) {
                writeBack(file.getKey(), file.getValue(), survivors);
            }
            if (file.getValue().isNamed || random.nextBoolean()) {
                Files.write(file.getKey(), file.getValue().content);
            } else {
                Files.deleteIfExists(file.getKey());
            }
        }
        files.clear();
    }

    private void writeBack(Path path, Stored file, double survivors) throws IOException {
        byte[] cached = Files.readAllBytes(path);
        if (random.nextDouble() < survivors) {
            file.content = Arrays.copyOf(file.content, cached.length);
        }
        byte[] sectors = Arrays.copyOf(cached, file.content.length);
        file.dirty.stream().map(sector -> sector * SECTOR).forEach(at -> {
            if (at < sectors.length && random.nextDouble() < survivors) {
                System.arraycopy(sectors, at, file.content, at, Math.min(SECTOR, sectors.length - at));
            }
        });
        file.dirty.clear();
    }

    private boolean failsNow() throws IOException {
        if (isDead) {
            throw new IOException("the process is dead");
        }
        boolean fails = --operationsLeft == 0;
        isDead = fails && failsForGood;
        return fails;
    }

    private synchronized void sync(Path path) throws IOException {
        boolean fails = failsNow();
        if (!Files.isDirectory(path)) {
            writeBack(path, files.get(path), fails ? random.nextInt(3) / 2.0 : 1);
        } else if (!fails) {
            files.keySet().removeIf(Files::notExists);
            files.values().forEach(file -> file.isNamed = true);
        }
        failIf(fails);
    }

    private static void failIf(boolean fails) throws IOException {
        if (fails) {
            throw new IOException("Input/output error");
        }
    }

    @Override
    public synchronized FileChannel open(Path path, OpenOption... options) throws IOException {
        var real = FileChannel.open(path, options);
        if (List.of(options).contains(StandardOpenOption.CREATE_NEW)) {
            files.put(path, new Stored());
        } else if (!Files.isDirectory(path) && !files.containsKey(path)) {
            var known = new Stored();
            known.content = Files.readAllBytes(path);
            known.isNamed = true;
            files.put(path, known);
        }
        return new FileBaseDefault() {
            @Override
            public int read(ByteBuffer destination, long position) throws IOException {
                return real.read(destination, position);
            }

            @Override
            public int write(ByteBuffer source, long position) throws IOException {
                synchronized (FaultyDisk.this) {
                    boolean fails = failsNow();
                    if (fails) {
                        // A write that fails may have got as far as the end of a sector.
                        long end = (position + random.nextInt(source.remaining())) / SECTOR * SECTOR;
                        source = source.slice(source.position(), (int) Math.max(0, end - position));
                    }
                    markDirty(position, position + source.remaining());
                    int written = real.write(source, position);
                    failIf(fails);
                    return written;
                }
            }

            @Override
            protected void implTruncate(long size) throws IOException {
                synchronized (FaultyDisk.this) {
                    failIf(failsNow());
                    markDirty(size, real.size());
                    real.truncate(size);
                }
            }

            private void markDirty(long from, long to) {
                if (from < to) {
                    files.get(path).dirty.set((int) (from / SECTOR), (int) ((to - 1) / SECTOR + 1));
                }
            }

            @Override
            public void force(boolean metaData) throws IOException {
                sync(path);
            }

            @Override
            public long size() throws IOException {
                return real.size();
            }

            @Override
            protected void implCloseChannel() throws IOException {
                real.close();
            }
        };
    }
}
