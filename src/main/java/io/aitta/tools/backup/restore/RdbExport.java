package io.aitta.tools.backup.restore;

import com.google.protobuf.ByteString;
import io.aitta.platform.config.Directories;
import io.aitta.platform.config.DurableFile;
import io.aitta.platform.config.FileLocks;
import io.aitta.platform.config.OwnerOnly;
import io.aitta.proto.v1.Table;
import io.aitta.redis.rdb.RdbEncoder.Dialect;
import io.aitta.tools.backup.BackupException;
import io.aitta.tools.backup.BackupProgress;
import io.aitta.tools.backup.BackupSource;
import io.aitta.tools.backup.Manifest;
import io.aitta.tools.transfer.RdbWriter;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import java.util.SortedMap;
import java.util.function.LongConsumer;
import java.util.function.Predicate;

/**
 * Exports tables to an RDB file. It first copies them as {@link RowsAtCut} does, which survives failovers and splits, and
 * divides no transaction. Then it converts the copies. Both happen in a directory beside the file, from which the
 * complete file is renamed. After a failure, the directory keeps the copies for a resumed run. For one use by one thread.
 */
public final class RdbExport {
    /**
     * @param databases the table for each database of the file
     * @param isWanted selects the keys
     * @param overwrite whether an existing file is replaced
     * @param resume whether the copies of an earlier run are used
     */
    public record Plan(
            Path file,
            SortedMap<Integer, Table> databases,
            Predicate<ByteString> isWanted,
            Dialect dialect,
            boolean overwrite,
            boolean resume) {
        public Path directory() {
            return file.resolveSibling(file.getFileName() + ".aitta-copy");
        }
    }

    /** Is called from any thread, but never concurrently. The methods may throw to abort the export. */
    public interface Listener extends RdbWriter.Listener {
        /** Comes first, with the free space plus that of the copies which an earlier run has made. */
        void starting(long availableBytes);

        void copying(String table, BackupProgress.State state);

        /** @param done the part of {@code total} that is done, for all tables together */
        void converting(String table, long done, long total);

        void warn(String sentence);
    }

    private record Copy(int database, String table, RowsAtCut rows, Manifest manifest) {}

    private final BackupSource source;
    private final Plan plan;
    private final Listener listener;
    private final Path copies;
    private final Path unfinished;
    private long convertedBytes;

    public RdbExport(BackupSource source, Plan plan, Listener listener) {
        this.source = source;
        this.plan = plan;
        this.listener = listener;
        copies = plan.directory().resolve("tables");
        unfinished = plan.directory().resolve("unfinished");
    }

    /** @throws BackupException if a table cannot be copied, or another export is writing the file */
    @SuppressWarnings("try")
    public RdbWriter.Summary run() throws IOException {
        DurableFile.createDirectories(plan.directory());
        try (var lock = FileLocks.lock(
                plan.directory().resolve("export.lock"),
                byThisProcess ->
                        new BackupException("another export is writing this file; wait for that export, or stop it"))) {
            try {
                prepare();
                var summary = convert(copyTables());
                publish();
                Directories.delete(copies);
                return summary;
            } finally {
                Files.deleteIfExists(unfinished);
                if (!Files.exists(copies)) {
                    Directories.delete(plan.directory());
                }
            }
        } catch (UncheckedIOException e) {
            throw e.getCause();
        }
    }

    private void prepare() throws IOException {
        Files.deleteIfExists(unfinished);
        if (!plan.resume) {
            Directories.delete(copies);
        }
        try (var files = Files.walk(plan.directory())) {
            listener.starting(Files.getFileStore(plan.directory()).getUsableSpace()
                    + files.mapToLong(path -> path.toFile().length()).sum());
        }
    }

    private List<Copy> copyTables() throws IOException {
        String cluster = source.topology().getClusterId();
        var all = new ArrayList<Copy>();
        for (var database : plan.databases.entrySet()) {
            String table = database.getValue().getName();
            // With this name, a resumed run never uses the copy of another cluster's table, or of a dropped one.
            Path directory = copies.resolve(
                    cluster + "." + table + "." + database.getValue().getCreatedEpoch());
            var rows = new RowsAtCut(source, table, directory, plan.isWanted, listener::warn);
            all.add(new Copy(database.getKey(), table, rows, rows.copy(state -> listener.copying(table, state))));
        }
        return all;
    }

    private RdbWriter.Summary convert(List<Copy> tables) throws IOException {
        long total = tables.stream().mapToLong(copy -> copy.manifest.bytes()).sum();
        long nowMillis = source.now().toEpochMilli();
        try (var file = OwnerOnly.open(unfinished, StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE);
                var writer = new RdbWriter(
                        file,
                        plan.directory().resolve("value"),
                        plan.dialect,
                        RdbWriter.Limits.NORMAL,
                        nowMillis,
                        listener)) {
            for (Copy copy : tables) {
                writer.select(copy.database);
                LongConsumer progress = bytes -> {
                    convertedBytes += bytes;
                    listener.converting(copy.table, convertedBytes, total);
                };
                progress.accept(0);
                copy.rows.forEach(copy.manifest, progress, writer::write);
            }
            return writer.finish();
        }
    }

    private void publish() throws IOException {
        if (Files.exists(plan.file) && !plan.overwrite) {
            throw new IOException("it was created during the export; --overwrite replaces it");
        }
        DurableFile.rename(unfinished, plan.file);
    }
}
