package io.aitta.storage.journal;

import static java.nio.file.StandardOpenOption.READ;
import static java.nio.file.StandardOpenOption.WRITE;

import com.google.common.collect.Iterables;
import io.aitta.platform.config.DurableFile;
import io.aitta.platform.config.OwnerOnly;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.HexFormat;
import java.util.List;
import java.util.regex.Pattern;

/** The names of a {@link SegmentLog}'s files, and which of these files exist. */
final class SegmentDirectory {
    private static final String DIRECTORY = "segments";

    static final String MANIFEST = "segments.manifest";

    private static final String SEGMENT_SUFFIX = ".seg";

    /**
     * Release 0.5.0 creates segments with this suffix until it knows its cluster version, and renames them a moment later.
     * So a crash can leave one behind. Jobs that clean up log files mistake such a segment for one.
     */
    private static final String OLD_SEGMENT_SUFFIX = ".log";

    private static final String INDEX_SUFFIX = ".index";

    final Segment.Disk disk;
    private final Path directory;

    SegmentDirectory(Segment.Disk disk, Path journalDirectory) {
        this.disk = disk;
        this.directory = journalDirectory.resolve(DIRECTORY);
    }

    /** Whether the directory of a journal has a log, or a part of one. */
    static boolean isIn(Path journalDirectory) {
        return Files.exists(journalDirectory.resolve(MANIFEST)) || Files.exists(journalDirectory.resolve(DIRECTORY));
    }

    static boolean isOwnFile(Path file) {
        return file.endsWith(MANIFEST) || file.endsWith(DIRECTORY);
    }

    Path manifestPath() {
        return directory.resolveSibling(MANIFEST);
    }

    /** The file of a segment, with either suffix; if there is none, the path at which to create the segment. */
    Path pathOf(long number) {
        Path path = pathOf(number, SEGMENT_SUFFIX);
        Path old = pathOf(number, OLD_SEGMENT_SUFFIX);
        return Files.exists(path) || !Files.exists(old) ? path : old;
    }

    /** Call this before the segments are opened. The renames need no fsync, because {@link #pathOf(long)} finds both names. */
    private void renameOldSegments() throws IOException {
        for (long number : numbersOnDisk(OLD_SEGMENT_SUFFIX)) {
            Files.move(pathOf(number), pathOf(number, SEGMENT_SUFFIX), StandardCopyOption.ATOMIC_MOVE);
        }
    }

    private Path pathOf(long number, String suffix) {
        return directory.resolve(HexFormat.of().toHexDigits(number) + suffix);
    }

    Path indexPathOf(long number) {
        return pathOf(number, INDEX_SUFFIX);
    }

    /**
     * @param isWritable if true, a log that does not exist yet is created
     * @throws JournalException if a part of the log is missing
     */
    FileChannel openManifest(boolean isWritable) throws IOException {
        Path path = manifestPath();
        if (isWritable && !Files.exists(path) && !hasFramesAfter(0)) {
            create(path);
        }
        if (!Files.exists(path) || !Files.exists(directory)) {
            throw JournalException.missing(Files.exists(path) ? directory : path);
        }
        if (!isWritable) {
            return disk.open(path, READ);
        }
        OwnerOnly.restrictOrWarn(directory);
        renameOldSegments();
        return disk.open(path, READ, WRITE);
    }

    private void create(Path manifestPath) throws IOException {
        OwnerOnly.createDirectories(directory);
        Segment.create(disk, pathOf(1), 1, 0).close();
        DurableFile.syncParent(directory);
        DurableFile.replace(
                manifestPath,
                new SegmentManifest(1, 1, Segment.HEADER_BYTES).encode().array());
    }

    boolean hasFramesAfter(long segmentNumber) throws IOException {
        for (long number : segmentsOnDisk()) {
            if (number > segmentNumber && Files.size(pathOf(number)) > Segment.HEADER_BYTES) {
                return true;
            }
        }
        return false;
    }

    /** Deletes the files that a crash or a failed write has left beside the segments from {@code oldest} to {@code active}. */
    void deleteLeftovers(long oldest, long active) throws IOException {
        for (long number : segmentsOnDisk()) {
            if (number < oldest || number > active) {
                Files.delete(pathOf(number));
            }
        }
        for (long number : numbersOnDisk(INDEX_SUFFIX)) {
            if (number < oldest || number >= active) {
                Files.delete(indexPathOf(number));
            }
        }
    }

    private Iterable<Long> segmentsOnDisk() throws IOException {
        return Iterables.concat(numbersOnDisk(SEGMENT_SUFFIX), numbersOnDisk(OLD_SEGMENT_SUFFIX));
    }

    private List<Long> numbersOnDisk(String suffix) throws IOException {
        if (!Files.exists(directory)) {
            return List.of();
        }
        try (var files = Files.list(directory)) {
            return files.map(file -> file.getFileName().toString())
                    .filter(Pattern.compile("[0-9a-f]{16}" + Pattern.quote(suffix))
                            .asMatchPredicate())
                    .map(name -> Long.parseLong(name.substring(0, 16), 16))
                    .toList();
        }
    }

    long usableBytes() {
        return directory.toFile().getUsableSpace();
    }

    @Override
    public String toString() {
        return directory.toString();
    }
}
