package io.aitta.storage.files;

import static java.util.Objects.requireNonNull;

import java.io.Closeable;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Follows the files that an owner, such as the store, needs in a directory, and keeps each one {@linkplain PinnedFile
 * pinned}.
 *
 * <p>The owner must list a file only after creating it, must stop listing the file before deleting it, and must never
 * list that name again. A file counts as lost only if it is listed both before and after it was found missing. So a
 * deletion by a compaction or by the segment cleaner is never taken for a loss.
 *
 * <p>Not thread-safe. Every method may block on the disk.
 */
public final class LiveFiles implements Closeable {
    /** A check examines about this many known files, in rotation. The 5,000 files of a terabyte take three checks. */
    static final int FILES_PER_CHECK = 2_000;

    private static final Logger LOG = LoggerFactory.getLogger(LiveFiles.class);
    private static final Path DESCRIPTORS = Path.of("/proc/self/fd");

    private final Path directory;
    private final Path realDirectory;
    private final Object device;
    private final Supplier<List<Path>> owner;
    private final int maxPinned;
    private final Map<Path, PinnedFile> pinned = new HashMap<>();
    private int checks;

    /** @param maxPinned further files can be restored only if their owner has them open */
    public LiveFiles(Path directory, Supplier<List<Path>> owner, int maxPinned) throws IOException {
        this.directory = directory.toAbsolutePath();
        this.realDirectory = directory.toRealPath();
        this.device = deviceOf(directory);
        this.owner = owner;
        this.maxPinned = maxPinned;
    }

    /**
     * Pins new files, releases obsolete ones, and returns files that were deleted, renamed, replaced or emptied.
     *
     * @param examinesAll false to examine only the next {@link #FILES_PER_CHECK} files
     */
    public Set<Path> findLost(boolean examinesAll) throws IOException {
        var live = new LinkedHashSet<>(owner.get());
        for (Path file : List.copyOf(pinned.keySet())) {
            if (!live.contains(file)) {
                release(file);
            }
        }
        int slices = examinesAll ? 1 : 1 + live.size() / FILES_PER_CHECK;
        checks++;
        var lost = new TreeSet<Path>();
        for (Path file : live) {
            boolean isDue = Math.floorMod((long) file.hashCode() + checks, slices) == 0;
            var pin = pinned.get(file);
            if (pin == null && pinned.size() < maxPinned) {
                if (!pin(file, file)) {
                    lost.add(file);
                }
            } else if (isDue && (pin == null ? Files.notExists(file) : !pin.isIntact())) {
                lost.add(file);
            }
        }
        if (!lost.isEmpty()) {
            lost.retainAll(new HashSet<>(owner.get()));
            pinFromOwner(lost);
        }
        return lost;
    }

    /** Returns false if there is no such file. */
    private boolean pin(Path file, Path source) throws IOException {
        try {
            pinned.put(file, new PinnedFile(file, source));
            return true;
        } catch (NoSuchFileException | AccessDeniedException e) {
            return false;
        }
    }

    /** A file may be deleted before any check has pinned it. Linux can then open it through its owner's descriptor. */
    private void pinFromOwner(Set<Path> lost) throws IOException {
        var wanted = new HashMap<String, Path>();
        for (Path file : lost) {
            if (!pinned.containsKey(file)) {
                wanted.put(realDirectory.resolve(directory.relativize(file.toAbsolutePath())) + " (deleted)", file);
            }
        }
        if (wanted.isEmpty() || !Files.isDirectory(DESCRIPTORS)) {
            return;
        }
        try (var descriptors = Files.newDirectoryStream(DESCRIPTORS)) {
            for (Path descriptor : descriptors) {
                String target = targetOf(descriptor);
                Path file = wanted.remove(target);
                // The descriptor may be closed, and its number reused, at any time.
                if (file != null
                        && pin(file, descriptor)
                        && !targetOf(descriptor).equals(target)) {
                    release(file);
                }
            }
        }
    }

    private static String targetOf(Path descriptor) throws IOException {
        try {
            return Files.readSymbolicLink(descriptor).toString();
        } catch (NoSuchFileException closed) {
            return "";
        }
    }

    public boolean canRestore(Set<Path> files) throws IOException {
        for (Path file : files) {
            var pin = pinned.get(file);
            if (pin == null || pin.isOverwritten()) {
                return false;
            }
        }
        return true;
    }

    /** Throws if the volume has been unmounted, because restoring would then fill the disk below the mount point. */
    public void requireSameDisk() throws IOException {
        Path existing = directory;
        while (Files.notExists(existing)) {
            existing = Files.isSymbolicLink(existing)
                    ? existing.resolveSibling(Files.readSymbolicLink(existing))
                    : requireNonNull(existing.getParent());
        }
        if (!deviceOf(existing).equals(device)) {
            throw new IOException(directory + " is no longer on its disk; mount or link that disk there again");
        }
    }

    private static Object deviceOf(Path path) throws IOException {
        return Files.getAttribute(path, "unix:dev");
    }

    /**
     * Restores the pinned files that are lost. Their owner must be closed. May be repeated after a failure. Each deleted
     * file is released after its copy, so the disk needs free space for only one file.
     */
    public void restore() throws IOException {
        // Restore the smallest files first, which are the manifests and markers. If the node crashes during the
        // restore, they tell the next start which files are missing.
        for (var pin : pinned.values().stream()
                .sorted(Comparator.comparingLong(PinnedFile::bytes))
                .toList()) {
            if (pin.isIntact()) {
                continue;
            }
            if (pin.isOverwritten()) {
                LOG.error("{} cannot be restored, because it was overwritten in place", pin.path());
            } else {
                pin.restore();
                release(pin.path());
            }
        }
    }

    private void release(Path file) throws IOException {
        requireNonNull(pinned.remove(file)).close();
    }

    /** Call this after closing the owner: closing any descriptor of a file releases the process's locks on the file. */
    @Override
    public void close() throws IOException {
        for (Path file : List.copyOf(pinned.keySet())) {
            release(file);
        }
    }
}
