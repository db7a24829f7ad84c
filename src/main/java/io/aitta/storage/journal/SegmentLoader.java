package io.aitta.storage.journal;

import static java.util.Objects.requireNonNull;

import com.google.common.util.concurrent.Uninterruptibles;
import io.aitta.common.CorruptDataException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Fills a {@link SegmentSet} from the files, when a log is opened. It scans the newest segments and checks their checksums.
 * Of each older segment it reads only the summary in its {@link SegmentIndexFile}, so corruption there is found when the
 * record is read.
 */
final class SegmentLoader {
    /** Opening reads this many index files at a time, because a cloud volume needs a millisecond for each read. */
    private static final int PARALLEL_INDEX_READS = 32;

    private static final Logger LOG = LoggerFactory.getLogger(SegmentLoader.class);

    private final SegmentSet segments;
    private final SegmentDirectory directory;

    SegmentLoader(SegmentSet segments) {
        this.segments = segments;
        this.directory = segments.directory;
    }

    /** @param isWritable if false, nothing is written, and the segments with index files are scanned too */
    CorruptRecords load(SegmentManifest expected, boolean isWritable) throws IOException {
        if (directory.hasFramesAfter(expected.last())) {
            throw new CorruptDataException("it has newer segments than " + SegmentDirectory.MANIFEST + " names");
        }
        var corrupt = new CorruptRecords();
        var content = ByteBuffer.allocate(0);
        var summaries = Map.<Long, SegmentIndexFile.Summary>of();
        for (long number = expected.first(); number <= expected.last(); number++) {
            if ((number - expected.first()) % PARALLEL_INDEX_READS == 0) {
                summaries = readSummaries(number, Math.min(number + PARALLEL_INDEX_READS, expected.last()));
            }
            boolean isLast = number == expected.last();
            var segment = add(number, summaries.get(number), isWritable && isLast);
            boolean isIndexed = segment.indexFile() != null;
            if (content.capacity() < segment.fileBytes() && !(isIndexed && isWritable)) {
                content = ByteBuffer.allocate(segment.fileBytes());
            }
            if (!isIndexed) {
                segment.scan(
                        isLast ? expected.durableLength() : sealedLength(number),
                        content,
                        segments.index::apply,
                        corrupt);
                // Write the index file right away, because the locations of all segments' events might not fit into the
                // heap.
                if (isWritable && corrupt.isEmpty() && number <= expected.last() - SegmentSet.RECENT_SEGMENTS) {
                    segments.writeIndexFile(segment);
                }
            } else if (!isWritable) {
                verify(number, content, corrupt);
            }
        }
        return corrupt;
    }

    /**
     * Adds the next segment. Unless the result has an index file, the caller must scan the segment for its records.
     *
     * @param summary null if the segment has no valid index file
     */
    private Segment add(long number, SegmentIndexFile.@Nullable Summary summary, boolean isWritable)
            throws IOException {
        Path path = directory.pathOf(number);
        var indexed = summary == null ? Optional.<Segment>empty() : Segment.of(directory.disk, path, number, summary);
        var segment = indexed.isPresent() ? indexed.get() : Segment.open(directory.disk, path, number, isWritable);
        segments.add(segment);
        if (summary != null && indexed.isPresent()) {
            segments.index.load(Location.slotOf(number), summary.contents());
        }
        return segment;
    }

    /**
     * Reads in parallel the index file summaries of the segments from {@code first} to {@code end} (exclusive), by
     * segment number. Segments without a valid index file are left out.
     */
    private Map<Long, SegmentIndexFile.Summary> readSummaries(long first, long end) {
        var reads = new HashMap<Long, FutureTask<Optional<SegmentIndexFile.Summary>>>();
        for (long number = first; number < end; number++) {
            Path path = directory.indexPathOf(number);
            if (Files.exists(path)) {
                reads.put(number, new FutureTask<>(() -> SegmentIndexFile.read(directory.disk, path)));
                new Thread(reads.get(number), "aitta-journal-opener").start();
            }
        }
        var summaries = new HashMap<Long, SegmentIndexFile.Summary>();
        reads.forEach((number, read) -> {
            try {
                requireNonNull(Uninterruptibles.getUninterruptibly(read))
                        .ifPresent(summary -> summaries.put(number, summary));
            } catch (ExecutionException e) {
                LOG.warn("{} cannot be read, so its segment is scanned", directory.indexPathOf(number), e.getCause());
            }
        });
        return summaries;
    }

    /** The length of a segment other than the last, which is recorded in the header of the following segment. */
    private int sealedLength(long number) throws IOException {
        try (var next = Segment.open(directory.disk, directory.pathOf(number + 1), number + 1, false)) {
            return next.previousLength;
        }
    }

    /** Checks all checksums of a segment whose records are in the index already. */
    private void verify(long number, ByteBuffer content, CorruptRecords corrupt) throws IOException {
        try (var segment = Segment.open(directory.disk, directory.pathOf(number), number, false)) {
            segment.scan(sealedLength(number), content, (key, location) -> {}, corrupt);
        }
    }
}
