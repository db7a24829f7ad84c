package io.aitta.tools.transfer.load;

import com.google.common.hash.Hasher;
import com.google.common.hash.Hashing;
import com.google.common.io.CountingInputStream;
import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.redis.rdb.Rdb;
import io.aitta.redis.rdb.RdbFile;
import io.aitta.tools.transfer.ImportResult;
import io.aitta.tools.transfer.Row;
import io.aitta.tools.transfer.RowSplitter;
import io.aitta.tools.transfer.Totals;
import java.io.BufferedInputStream;
import java.io.DataInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.BitSet;
import java.util.EnumSet;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** Imports RDB files. All of them are read and checked before any table changes. Throws as {@link TableImport} does. Not thread-safe. */
public final class RdbImport {
    private static final String LET_REDIS_LOAD =
            "start Redis with 'appendonly yes' on a copy of its directory, and import from"
                    + " that server, or the file that its SAVE writes";

    /** The slots of a shard in a Redis Cluster of the largest size, which is 1,000 nodes. */
    private static final int SLOTS_OF_SMALL_SHARD = 16;

    /**
     * If keys are in this many slots, a range of as many slots without keys suggests a shard of a cluster, even in a file that does not
     * say so.
     */
    private static final int SUSPICIOUS_SLOTS = 512;

    /**
     * Such a range is a missing shard if it would have this many used slots at the density of the rest. CRC16 is linear, so numbered keys
     * leave far larger gaps than random ones: a thousand like {@code item:1:login_attempts} can leave out 500 slots.
     */
    private static final int CONCLUSIVE_MISSING_SLOTS = 128;

    /** In the files of a cluster, a range without keys is a missing shard if evenly hashed keys leave it empty less often than this. */
    private static final double CONCLUSIVE_CHANCE = 1e-4;

    /** {@code redis-cli --rdb -} cannot remove the mark with which a server ends a snapshot. */
    private static final int END_MARK_BYTES = 40;

    private static final int BUFFER_BYTES = 64 << 10;

    private final TableImport tables;
    private final long totalBytes;
    private final boolean skipsIndexes;
    private final Hasher checksums = Hashing.sha256().newHasher();
    private final BitSet usedSlots = new BitSet();
    private boolean isOfCluster;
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
            // Valkey 9 may use the snapshot of a full sync as its base, and only the name shows that.
            if (name.matches(".*\\.\\d+\\.base\\.rdb")) {
                keys.origin(RdbFile.Origin.APPEND_ONLY_BASE);
            }
            RdbFile.read(in, keys);
        } catch (EOFException truncated) {
            throw keys.stop(
                    "the file is truncated: it ends " + keys.position(),
                    "copy it again. If the original has the same size, it is corrupt, and the server must save it again");
        } catch (IllegalArgumentException malformed) {
            throw new TableImport.BadInput(name + " cannot be read, so no key was imported: " + malformed.getMessage());
        }
        String rest = new String(in.readNBytes(END_MARK_BYTES + 1), StandardCharsets.ISO_8859_1);
        if (!rest.matches("(\\p{XDigit}{" + END_MARK_BYTES + "})?")) {
            throw rest.startsWith("*") || rest.startsWith("#")
                    ? keys.stop("commands follow the snapshot, as in an append-only file", LET_REDIS_LOAD)
                    : keys.stop(
                            "more data follows the snapshot",
                            "if files were joined, give each as an argument of its own. Otherwise copy it again");
        }
        readBytes += counted.getCount();
    }

    public long readBytes() {
        return readBytes;
    }

    /**
     * @param progressFile for the tables that have keys; empty if the import cannot be resumed
     * @param isPartial whether the files of some shards were left out on purpose
     */
    public ImportResult commit(Optional<Path> progressFile, boolean isPartial) throws IOException {
        if (!isPartial) {
            requireAllShards();
        }
        Totals totals = tables.commit(checksums.hash().toString(), progressFile).plus(new Totals(0, 0, failed, 0));
        if (items > totals.rows()) {
            tables.listener
                    .ofLoads()
                    .warn((items - totals.rows()) + " keys were left out, because they have expired or occur again");
        }
        return new ImportResult(items, totals, true);
    }

    private void requireAllShards() {
        int first = 0;
        int size = 0;
        for (int from = usedSlots.nextClearBit(0); from < KeyHash.SLOTS; ) {
            int to = usedSlots.nextSetBit(from) < 0 ? KeyHash.SLOTS : usedSlots.nextSetBit(from);
            if (to - from > size) {
                first = from;
                size = to - from;
            }
            from = usedSlots.nextClearBit(to);
        }
        int used = usedSlots.cardinality();
        String problem = "no key is in the slots " + first + " to " + (first + size - 1)
                + ", as if a shard of a Redis Cluster were missing";
        boolean isSuspicious = isOfCluster ? size >= SLOTS_OF_SMALL_SHARD : Math.min(size, used) >= SUSPICIOUS_SLOTS;
        boolean isConclusive = isOfCluster
                ? used > 0 && used * Math.pow(1 - (double) size / KeyHash.SLOTS, used - 1) < CONCLUSIVE_CHANCE
                : used * size >= CONCLUSIVE_MISSING_SLOTS * (KeyHash.SLOTS - size);
        if (isSuspicious && isConclusive) {
            throw new TableImport.BadInput(
                    problem + ". No key was imported; give the file of every shard to one command."
                            + " If none is missing, or you want only these, add --partial");
        } else if (isSuspicious) {
            tables.listener.ofLoads().warn(problem + "; make sure that you import the file of every shard");
        }
    }

    private final class KeysOfFile implements RdbFile.Visitor {
        private final String name;
        private final CountingInputStream file;
        private final Set<RdbFile.Origin> origins = EnumSet.noneOf(RdbFile.Origin.class);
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
            var staged = tableOf(database);
            var keys = staged.keys;
            if (key.size() <= staged.table.limits().getKeyBytes()) {
                usedSlots.set(KeyHash.slotOf(key.toByteArray()));
            }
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
            tables.canStopped();
            tables.listener.working("reading the keys", readBytes + file.getCount(), totalBytes);
            if (isWithinKey) {
                keys.add(row, expiresAtMillis)
                        .ifPresentOrElse(
                                problem -> unsupported(lastDatabase, row.key(), problem.message()),
                                () -> tables.warnIfLargeBitmap(lastDatabase, row));
            }
        }

        @Override
        public void unsupported(int database, ByteString key, String problem) {
            fail(isWithinKey ? RdbFile.describe(database, key) + ": " + problem : problem);
            isWithinKey = false;
        }

        @Override
        public void moduleData(String typeName) {
            if (!RdbFile.SEARCH_TYPES.contains(typeName)) {
                fail("the data of the module type " + typeName + " is not supported");
            } else if (!skipsIndexes) {
                throw stop(
                        "the file has search indexes, which an import cannot copy",
                        "add --skip-indexes, and create them with the application's own FT.CREATE");
            }
        }

        @Override
        public void origin(RdbFile.Origin origin) {
            if (!origins.add(origin)) {
                return;
            }
            switch (origin) {
                case CLUSTER_NODE -> isOfCluster = true;
                case APPEND_ONLY_BASE ->
                    fail(
                            "the file is the base of an append-only log, and lacks the writes in its .incr.aof files",
                            LET_REDIS_LOAD + ". --on-error skip imports the base alone");
                case IMPORTING_SLOTS ->
                    fail(
                            "the node was receiving slots from another shard, so their keys may be outdated",
                            "save the files again when no slots move. --on-error skip imports the file as it is");
            }
        }

        private void fail(String problem) {
            fail(problem, "--on-error skip imports the rest");
        }

        private void fail(String problem, String advice) {
            if (!tables.options.skipsErrors()) {
                throw stop(problem, advice);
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
