package io.aitta.node;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.aitta.common.PartitionId;
import io.aitta.platform.config.DataDirectory;
import io.aitta.platform.config.DurableFile;
import io.aitta.platform.config.ResourceUnavailableException;
import io.aitta.raft.Term;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.zip.CRC32C;

/**
 * The durable decision to discard a node's store and journal. It is the file {@code rebuild.pending} until they have
 * been set aside, and {@code rebuild} from then on. The file has a CRC32C, the time, and a line for each partition.
 *
 * @param terms the partitions whose replicas were discarded, each with its term at that time. Such a replica never
 *     bootstraps its group again, and ignores primaries of earlier terms
 */
record Rebuild(Instant decidedAt, Map<PartitionId, Term> terms) {
    static final String PENDING = "rebuild.pending";
    static final String APPLIED = "rebuild";

    Rebuild {
        terms = Map.copyOf(terms);
    }

    /** The pending rebuild, for which the old store and journal have not been completely set aside yet. */
    static Optional<Rebuild> pendingIn(Path dataDir) {
        return read(dataDir.resolve(PENDING));
    }

    /** The last rebuild for which the old store and journal have been set aside. */
    static Optional<Rebuild> lastIn(Path dataDir) {
        return read(lastFileIn(dataDir));
    }

    static Path lastFileIn(Path dataDir) {
        return dataDir.resolve(APPLIED);
    }

    /** Persists the decision. If this throws, the decision may or may not be durable. */
    void savePending(Path dataDir) throws IOException {
        var text = new StringBuilder().append(decidedAt).append('\n');
        new TreeMap<>(terms).forEach((partition, term) -> text.append(partition.encoded() + " " + term + "\n"));
        DurableFile.replace(dataDir.resolve(PENDING), (checksum(text.toString()) + "\n" + text).getBytes(UTF_8));
    }

    /** Records that the old store and journal have been set aside, so that the rebuild is no longer pending. */
    static void markApplied(Path dataDir) throws IOException {
        DurableFile.rename(dataDir.resolve(PENDING), dataDir.resolve(APPLIED));
    }

    private static Optional<Rebuild> read(Path file) {
        if (Files.notExists(file)) {
            return Optional.empty();
        }
        String[] checksumAndText;
        try {
            checksumAndText = new String(Files.readAllBytes(file), UTF_8).split("\n", 2);
        } catch (IOException e) {
            throw new UncheckedIOException("cannot read " + file + ": " + e.getMessage(), e);
        }
        if (checksumAndText.length < 2 || !checksumAndText[0].equals(checksum(checksumAndText[1]))) {
            throw new ResourceUnavailableException(
                    file + " is corrupt, so this node does not know which votes it has lost. "
                            + DataDirectory.RECOVERY_ADVICE);
        }
        var lines = checksumAndText[1].lines().toList();
        var terms = new HashMap<PartitionId, Term>();
        for (String line : lines.subList(1, lines.size())) {
            String[] words = line.split(" ");
            terms.put(PartitionId.parse(words[0]), new Term(Long.parseLong(words[1])));
        }
        return Optional.of(new Rebuild(Instant.parse(lines.get(0)), terms));
    }

    private static String checksum(String text) {
        var crc = new CRC32C();
        crc.update(text.getBytes(UTF_8));
        return HexFormat.of().toHexDigits((int) crc.getValue());
    }
}
