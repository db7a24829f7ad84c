package io.aitta.transfer.load;

import com.google.common.hash.Hasher;
import com.google.common.hash.Hashing;
import com.google.common.io.CountingInputStream;
import com.google.protobuf.ByteString;
import io.aitta.kv.rdb.Rdb;
import io.aitta.kv.rdb.RdbFile;
import io.aitta.transfer.ImportResult;
import io.aitta.transfer.Row;
import io.aitta.transfer.RowSplitter;
import io.aitta.transfer.Totals;
import java.io.BufferedInputStream;
import java.io.DataInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** Imports RDB files. All of them are read and checked before any table changes. Throws as {@link TableImport} does. Not thread-safe. */
public final class RdbImport {
    /** The data types under which RediSearch saves its indexes and dictionaries, and valkey-search its indexes. */
    private static final Set<String> SEARCH_TYPES = Set.of("ft_index0", "scdtype00", "Vk-Search", "SchMgr-VS");

    /** {@code redis-cli --rdb -} cannot remove the mark with which a server ends a snapshot. */
    private static final int END_MARK_BYTES = 40;

    private static final int BUFFER_BYTES = 64 << 10;

    private final TableImport tables;
    private final long totalBytes;
    private final boolean skipsIndexes;
    private final Hasher checksums = Hashing.sha256().newHasher();
    private long readBytes;

    /** The keys so far, and whatever else has {@link #failed}. */
    private long items;

    private long failed;

    /** @param totalBytes the size of all files; 0 if unknown */
    public RdbImport(TableImport tables, long totalBytes, boolean skipsIndexes) {
        this.tables = tables;
        this.totalBytes = totalBytes;
        this.skipsIndexes = skipsIndexes;
    }

    /** Stages the keys of the next file. They replace those of earlier files. */
    public void read(String name, InputStream file) throws IOException {
        var counted = new CountingInputStream(file);
        var in = new DataInputStream(new BufferedInputStream(counted, BUFFER_BYTES));
        var keys = new KeysOfFile(name, counted);
        try {
            RdbFile.read(in, keys);
        } catch (EOFException truncated) {
            throw keys.stop("the file is truncated: it ends " + keys.position(), "copy it again");
        } catch (IllegalArgumentException malformed) {
            throw new TableImport.BadInput(name + " cannot be read, so no key was imported: " + malformed.getMessage());
        }
        String rest = new String(in.readNBytes(END_MARK_BYTES + 1), StandardCharsets.ISO_8859_1);
        if (!rest.matches("(\\p{XDigit}{" + END_MARK_BYTES + "})?")) {
            throw keys.stop(
                    "more data follows the snapshot, as in an append-only file",
                    "let Redis load the file, and write a new one with SAVE");
        }
        readBytes += counted.getCount();
    }

    public long readBytes() {
        return readBytes;
    }

    /** @param progressFile for the tables that have keys; empty if the import cannot be resumed */
    public ImportResult commit(Optional<Path> progressFile) throws IOException {
        Totals totals = tables.commit(checksums.hash().toString(), progressFile).plus(new Totals(0, 0, failed, 0));
        if (items > totals.rows()) {
            tables.listener
                    .ofLoads()
                    .warn((items - totals.rows()) + " keys were left out, because they have expired or occur again");
        }
        return new ImportResult(items, totals, true);
    }

    private final class KeysOfFile implements RdbFile.Visitor {
        private final String name;
        private final CountingInputStream file;
        private int lastDatabase;
        private @Nullable ByteString lastKey;

        /** Whether the last key is neither complete nor rejected. */
        private boolean isWithinKey;

        KeysOfFile(String name, CountingInputStream file) {
            this.name = name;
            this.file = file;
        }

        String position() {
            return lastKey == null
                    ? "before the first key"
                    : (isWithinKey ? "within " : "after ") + RdbFile.describe(lastDatabase, lastKey);
        }

        TableImport.BadInput stop(String problem, String advice) {
            return new TableImport.BadInput(name + ": " + problem + ". No key was imported; " + advice);
        }

        @Override
        public void beginKey(int database, ByteString key) {
            lastDatabase = database;
            lastKey = key;
            isWithinKey = true;
        }

        @Override
        public void key(int database, ByteString key, long expiresAtMillis, Rdb.StreamedValue value) {
            var keys = tableOf(database).keys;
            var rows = new RowSplitter(key, value.type(), OptionalLong.empty(), row -> add(keys, row, expiresAtMillis));
            value.elements().forEach(rows::add);
            rows.flush();
            items += isWithinKey ? 1 : 0;
            isWithinKey = false;
        }

        private StagedTable tableOf(int database) {
            var staged = tables.select(database);
            if (staged != null) {
                return staged;
            }
            var table = tables.open(database);
            return tables.stage(database, table, tables.canLoad(table));
        }

        private void add(KeyLoad keys, Row row, long expiresAtMillis) {
            tables.checkStopped();
            tables.listener.working("reading the keys", readBytes + file.getCount(), totalBytes);
            if (isWithinKey) {
                keys.add(row, expiresAtMillis).ifPresent(problem -> unsupported(lastDatabase, row.key(), problem));
            }
        }

        @Override
        public void unsupported(int database, ByteString key, String problem) {
            fail(isWithinKey ? RdbFile.describe(database, key) + ": " + problem : problem);
            isWithinKey = false;
        }

        @Override
        public void moduleData(String typeName) {
            if (!SEARCH_TYPES.contains(typeName)) {
                fail("the data of the module type " + typeName + " is not supported");
            } else if (!skipsIndexes) {
                throw stop(
                        "the file has search indexes, which an import cannot copy",
                        "add --skip-indexes, and create them with the application's own FT.CREATE");
            }
        }

        private void fail(String problem) {
            if (!tables.options.skipsErrors()) {
                throw stop(problem, "--on-error skip imports the rest");
            }
            tables.listener.failed(name + ": " + problem);
            items++;
            failed++;
        }

        @Override
        public void end(long checksum) {
            checksums.putLong(checksum);
        }
    }
}
