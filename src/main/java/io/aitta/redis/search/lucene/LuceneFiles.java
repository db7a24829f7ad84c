package io.aitta.redis.search.lucene;

import io.aitta.platform.config.Directories;
import io.aitta.platform.config.DurableFile;
import io.aitta.platform.config.OwnerOnly;
import io.aitta.redis.search.indexer.Checkpoint;
import io.aitta.redis.search.indexer.Definition;
import io.aitta.redis.search.indexer.IndexFiles;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.zip.CRC32C;

/** The directory with the indexes of one replica. It exists only while the replica has a checkpoint. */
public final class LuceneFiles implements IndexFiles<LuceneDocuments> {

    private static final int CHECKPOINT_BYTES = 3 * Long.BYTES;

    private final Path directory;
    private final Path checkpoint;
    private final IndexingMemory memory;

    public LuceneFiles(Path directory, IndexingMemory memory) {
        this.directory = directory;
        this.checkpoint = directory.resolve("checkpoint");
        this.memory = memory;
    }

    @Override
    public Optional<Checkpoint> readCheckpoint() {
        try {
            var bytes = ByteBuffer.wrap(Files.readAllBytes(checkpoint));
            return bytes.limit() == CHECKPOINT_BYTES + Integer.BYTES
                            && bytes.getInt(CHECKPOINT_BYTES) == checksum(bytes)
                    ? Optional.of(new Checkpoint(bytes.getLong(), bytes.getLong(), bytes.getLong()))
                    : Optional.empty();
        } catch (NoSuchFileException missing) {
            return Optional.empty();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Override
    public void writeCheckpoint(Checkpoint next) {
        var bytes = ByteBuffer.allocate(CHECKPOINT_BYTES + Integer.BYTES)
                .putLong(next.index())
                .putLong(next.seenIndex())
                .putLong(next.recoveryEpoch());
        try {
            OwnerOnly.createDirectories(directory);
            // The checkpoint relies on the indexes that were created or deleted before it.
            DurableFile.syncDirectory(directory);
            DurableFile.replace(checkpoint, bytes.putInt(checksum(bytes)).array());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static int checksum(ByteBuffer bytes) {
        var checksum = new CRC32C();
        checksum.update(bytes.slice(0, CHECKPOINT_BYTES));
        return (int) checksum.getValue();
    }

    @Override
    public void deleteAll() {
        try {
            if (Files.deleteIfExists(checkpoint)) {
                DurableFile.syncDirectory(directory);
            }
            if (Files.exists(directory)) {
                Directories.delete(directory);
                DurableFile.syncParent(directory);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Override
    public void deleteAllBut(Set<Long> ids) {
        var kept = ids.stream().map(String::valueOf).collect(Collectors.toSet());
        try (var entries = Files.list(directory)) {
            entries.filter(entry -> !kept.contains(entry.getFileName().toString()) && Files.isDirectory(entry))
                    .toList()
                    .forEach(Directories::delete);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Override
    public LuceneDocuments documentsOf(Definition definition) {
        return new LuceneDocuments(directory.resolve(Long.toString(definition.id())), definition, memory);
    }
}
