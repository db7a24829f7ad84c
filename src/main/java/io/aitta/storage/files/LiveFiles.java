package io.aitta.storage.files;

import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Supplier;
import java.util.regex.Pattern;

/**
 * Checks that the files that an owner, such as the store, needs are still in their places.
 *
 * <p>The owner must list a file only after creating it, must stop listing the file before deleting it, and must never
 * list that name again. A file counts as lost only if it is listed both before and after it was found missing. So a
 * deletion by a compaction or by the segment cleaner is never taken for a loss.
 *
 * <p>Not thread-safe. Every method may block on the disk.
 */
public final class LiveFiles {
    /** A check examines about this many known files, in rotation. The 5,000 files of a terabyte take three checks. */
    static final int FILES_PER_CHECK = 2_000;

    /**
     * Segments, SST files and RocksDB's manifest never change their first {@link #FIXED_BYTES}. No other file is opened,
     * because closing a descriptor releases the process's locks on the file.
     */
    private static final Pattern APPEND_ONLY = Pattern.compile(".*\\.(seg|sst)|MANIFEST-[0-9]+");

    private static final int FIXED_BYTES = 16;

    private final Supplier<List<Path>> owner;

    /** The attributes of each file when it was last found intact. Their file key identifies the inode. */
    private final Map<Path, BasicFileAttributes> seen = new HashMap<>();

    /** The first bytes of the append-only files. */
    private final Map<Path, byte[]> heads = new HashMap<>();

    private int checks;

    public LiveFiles(Supplier<List<Path>> owner) {
        this.owner = owner;
    }

    /**
     * Returns the files that were deleted, renamed, replaced or emptied.
     *
     * @param examinesAll false to examine only the new files and the next {@link #FILES_PER_CHECK} known ones
     */
    public Set<Path> findLost(boolean examinesAll) throws IOException {
        var live = new HashSet<>(owner.get());
        seen.keySet().retainAll(live);
        heads.keySet().retainAll(live);
        int slices = examinesAll ? 1 : 1 + live.size() / FILES_PER_CHECK;
        checks++;
        var lost = new TreeSet<Path>();
        for (Path file : live) {
            boolean isDue = !seen.containsKey(file) || Math.floorMod((long) file.hashCode() + checks, slices) == 0;
            if (isDue && !isIntact(file)) {
                lost.add(file);
            }
        }
        if (!lost.isEmpty()) {
            lost.retainAll(new HashSet<>(owner.get()));
        }
        return lost;
    }

    /** False if access is denied, because the path may then name another user's copy. */
    private boolean isIntact(Path file) throws IOException {
        try {
            var now = Files.readAttributes(file, BasicFileAttributes.class);
            var before = seen.get(file);
            if (before != null && !Objects.equals(now.fileKey(), before.fileKey())) {
                return false;
            }
            boolean isModified = before == null
                    || now.size() != before.size()
                    || !now.lastModifiedTime().equals(before.lastModifiedTime());
            // 'echo > FILE' leaves one byte.
            boolean isEmptied = before != null && now.size() <= 1 && now.size() < before.size();
            if (isEmptied || isModified && isOverwritten(file)) {
                return false;
            }
            seen.put(file, now);
            return true;
        } catch (NoSuchFileException | AccessDeniedException e) {
            return false;
        }
    }

    /**
     * Whether an append-only file was overwritten in place or truncated, as by logrotate's {@code copytruncate}. The size
     * does not show that, because the owner's next write extends the file again, with a hole.
     */
    private boolean isOverwritten(Path file) throws IOException {
        if (!APPEND_ONLY.matcher(String.valueOf(file.getFileName())).matches()) {
            return false;
        }
        byte[] head;
        try (var in = Files.newInputStream(file)) {
            head = in.readNBytes(FIXED_BYTES);
        }
        byte[] first = head.length == FIXED_BYTES ? heads.putIfAbsent(file, head) : heads.get(file);
        return first != null && !Arrays.equals(first, head);
    }
}
