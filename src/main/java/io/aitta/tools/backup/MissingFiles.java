package io.aitta.tools.backup;

import io.aitta.tools.backup.BackupLog.Head;
import io.aitta.tools.backup.BackupLog.Listing;
import io.aitta.tools.backup.BackupRepository.Catalog;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeMap;

/**
 * Finds the losses that the listings of a location show, and that {@link RestorableRanges} does not know of. It reads
 * only the end of the log, so it is fast. {@link BackupVerifier} finds all losses.
 */
public final class MissingFiles {
    /** The batches from {@code first} to {@code last}, both included. */
    private record Hole(long first, long last) {}

    private MissingFiles() {}

    /** Returns a sentence for each loss. */
    public static List<String> in(BackupRepository repository, Catalog catalog) throws IOException {
        var problems = new ArrayList<String>();
        catalog.unreadable().values().forEach(corrupt -> problems.add(corrupt.getMessage()));
        catalog.manifests().stream()
                .filter(backup -> !catalog.directories().contains(backup.directory()))
                .forEach(backup -> problems.add("the files of backup " + backup.number() + " are missing"));
        var log = repository.log();
        var listing = log.list();
        Head head = log.head(listing).orElse(null);
        if (head == null) {
            return problems;
        }
        if (head.newest().sequence() < listing.last()) {
            problems.add("the log cannot be read after batch " + head.newest().sequence());
        }
        if (listing.hasLostItsEnd()) {
            problems.add("the log has lost its batches after " + listing.last());
        }
        var holes = holesIn(listing);
        holes.removeIf(hole -> head.checkpoint().gaps().stream()
                .anyMatch(gap -> gap.lastBatch() < hole.first() && hole.last() < gap.nextBatch()));
        if (!holes.isEmpty()) {
            // The listing of a directory may miss a file that is created meanwhile, and show a later one.
            holes.retainAll(holesIn(log.list()));
        }
        holes.forEach(hole -> problems.add("the log lacks the batches " + hole.first() + " to " + hole.last()));
        return problems;
    }

    private static List<Hole> holesIn(Listing listing) {
        var lastByFirst = new TreeMap<Long, Long>();
        listing.tail().forEach(batch -> lastByFirst.put(batch, batch));
        listing.merged().forEach((first, file) -> lastByFirst.put(first, file.last()));
        var holes = new ArrayList<Hole>();
        long next = listing.first();
        for (var file : lastByFirst.entrySet()) {
            if (file.getKey() > next) {
                holes.add(new Hole(next, file.getKey() - 1));
            }
            next = Math.max(next, file.getValue() + 1);
        }
        return holes;
    }
}
