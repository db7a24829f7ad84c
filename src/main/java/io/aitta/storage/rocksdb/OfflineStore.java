package io.aitta.storage.rocksdb;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.TextFormat;
import io.aitta.common.Exceptions;
import io.aitta.common.PartitionId;
import io.aitta.kv.rows.Expiry;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowLayout.ExpiryEntry;
import io.aitta.kv.types.PackedRows;
import io.aitta.platform.config.RocksDbLibrary;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.StoredField;
import io.aitta.proto.record.v1.StoredIndex;
import io.aitta.proto.record.v1.StoredRequest;
import io.aitta.proto.record.v1.StoredSession;
import io.aitta.proto.record.v1.StoredValue;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;
import org.rocksdb.Options;
import org.rocksdb.ReadOptions;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.RocksIterator;

/**
 * Reads the whole store of a node that is not running, to look for corruption. It writes nothing. The caller ensures
 * that no node uses the directory.
 */
public final class OfflineStore {
    /** The maximum number of problems that are described. Further ones are only counted. */
    private static final int MAX_PROBLEMS = 100;

    /** Without a limit, RocksDB would open all files at once, and keep their indexes and filters in memory. */
    private static final int OPEN_FILES = 64;

    /** A problem, and where it was found. */
    public record Problem(String partition, String row, String what) {}

    /**
     * What was found for one replica: its apply state, the number of its rows of each kind, and their size in bytes.
     *
     * @param applyState null if it cannot be read
     */
    public record Replica(
            PartitionId partition,
            @Nullable ApplyStateRecord applyState,
            long values,
            long fields,
            long sessions,
            long expiry,
            long bytes) {}

    /**
     * @param problemsLeftOut the number of further problems that were found but are not described in {@code problems}
     */
    public record Report(List<Replica> replicas, List<Problem> problems, long problemsLeftOut) {}

    private static final class Counts {
        final PartitionId partition;

        @Nullable
        ApplyStateRecord applyState;

        final long[] kinds = new long[RowLayout.INDEXES + 1];
        /**
         * The number of separate collection rows that the replica should have, according to the headers of its keys.
         */
        long fields;

        long bytes;

        Counts(PartitionId partition) {
            this.partition = partition;
        }

        /** Only for the replicas in {@link OfflineStore#byFirstKey}. */
        ApplyStateRecord validApplyState() {
            return requireNonNull(applyState, "the replica has no valid apply state");
        }
    }

    private final RocksDB db;
    private final ReadOptions reading = new ReadOptions().setFillCache(false).setVerifyChecksums(true);
    private final List<Counts> partitions = new ArrayList<>();
    /** The replicas that have a valid apply state, by the first key of their range of rows. */
    private final TreeMap<byte[], Counts> byFirstKey = new TreeMap<>(Arrays::compareUnsigned);

    private final List<Problem> problems = new ArrayList<>();
    private long problemsLeftOut;

    private OfflineStore(RocksDB db) {
        this.db = db;
    }

    /** Whether there is a store in a directory. */
    public static boolean isIn(Path directory) {
        return Files.exists(directory.resolve("CURRENT"));
    }

    /** @throws StoreException if the store cannot be opened */
    public static Report inspect(Path directory) {
        RocksDbLibrary.load();
        try (var options = new Options().setMaxOpenFiles(OPEN_FILES);
                var db = RocksDB.openReadOnly(options, directory.toString())) {
            var store = new OfflineStore(db);
            try (store.reading) {
                return store.inspect();
            }
        } catch (RocksDBException e) {
            throw CloseGuard.failure(directory, "be opened", e);
        }
    }

    /**
     * Reads only the apply states of all replicas. Apply states that cannot be decoded are omitted.
     *
     * @throws StoreException if the store cannot be read
     */
    public static Map<PartitionId, ApplyStateRecord> applyStates(Path directory) {
        RocksDbLibrary.load();
        try (var options = new Options().setMaxOpenFiles(OPEN_FILES);
                var db = RocksDB.openReadOnly(options, directory.toString())) {
            var store = new OfflineStore(db);
            try (store.reading;
                    RocksIterator names = db.newIterator(store.reading)) {
                for (names.seek(RowKeys.APPLY_STATES.from());
                        names.isValid() && RowKeys.APPLY_STATES.contains(names.key());
                        names.next()) {
                    store.applyState(names.key(), names.value());
                }
                names.status();
                var applyStates = new HashMap<PartitionId, ApplyStateRecord>();
                store.byFirstKey.values().forEach(replica -> applyStates.put(replica.partition, replica.applyState));
                return applyStates;
            }
        } catch (RocksDBException e) {
            throw CloseGuard.failure(directory, "be read", e);
        }
    }

    private Report inspect() {
        byte[] last = {};
        try (RocksIterator rows = db.newIterator(reading)) {
            for (rows.seekToFirst(); rows.isValid(); rows.next()) {
                last = rows.key();
                row(last, rows.value());
            }
            rows.status();
            db.verifyChecksum();
        } catch (RocksDBException e) {
            problem("", "after " + name(last), "the file is corrupt: " + e.getMessage());
        }
        var replicas = new ArrayList<Replica>();
        for (Counts found : partitions) {
            if (found.fields != found.kinds[RowLayout.FIELD]) {
                problem(
                        found.partition,
                        "the rows of collections",
                        "there are " + found.kinds[RowLayout.FIELD] + ", and the collections should have "
                                + found.fields);
            }
            long copies =
                    found.applyState != null && found.applyState.getOrderedIndex() ? found.kinds[RowLayout.VALUE] : 0;
            if (copies != found.kinds[RowLayout.ORDERED]) {
                problem(
                        found.partition,
                        "the ordered index",
                        "it has " + found.kinds[RowLayout.ORDERED] + " keys, and should have " + copies);
            }
            replicas.add(new Replica(
                    found.partition,
                    found.applyState,
                    found.kinds[RowLayout.VALUE],
                    found.kinds[RowLayout.FIELD],
                    found.kinds[RowLayout.SESSION],
                    found.kinds[RowLayout.EXPIRY],
                    found.bytes));
        }
        return new Report(replicas, List.copyOf(problems), problemsLeftOut);
    }

    private void problem(Object partition, String row, String what) {
        if (problems.size() < MAX_PROBLEMS) {
            problems.add(new Problem(partition.toString(), row, what));
        } else {
            problemsLeftOut++;
        }
    }

    // ---- rows: the apply states come first ----------------------------------------------------------------------

    private void row(byte[] key, byte[] row) throws RocksDBException {
        if (Arrays.equals(key, RowKeys.FORMAT)) {
            format(row);
        } else if (RowKeys.APPLY_STATES.contains(key)) {
            applyState(key, row);
        } else if (key.length < RowKeys.DATA_ID_BYTES + RowLayout.PREFIX_BYTES || !RowKeys.DATA.contains(key)) {
            problem("", name(key), "it is neither an apply state nor a row of data");
        } else {
            // Rows that belong to no replica are harmless: they are left from an unfinished snapshot transfer, and are
            // removed when the store is opened.
            var owner = byFirstKey.floorEntry(key);
            if (owner != null
                    && RowKeys.rowsOf(owner.getValue().validApplyState()).contains(key)) {
                owner.getValue().bytes += key.length + row.length;
                data(owner.getValue(), RowKeys.withoutDataId(key), row);
            }
        }
    }

    private void format(byte[] row) {
        if (row.length != Integer.BYTES) {
            problem("", "the format", "it should be a number of four bytes and has " + row.length);
        } else if (ByteBuffer.wrap(row).getInt() != RocksStore.FORMAT) {
            problem(
                    "",
                    "the format",
                    "it is " + ByteBuffer.wrap(row).getInt() + "; this release knows " + RocksStore.FORMAT);
        }
    }

    private void applyState(byte[] key, byte[] row) {
        Counts replica;
        try {
            replica = new Counts(RowKeys.partitionIn(key));
        } catch (IllegalArgumentException e) {
            problem("", name(key), "it does not name a partition: " + e.getMessage());
            return;
        }
        partitions.add(replica);
        try {
            var applyState = ApplyStateRecord.parseFrom(row);
            var rows = RowKeys.rowsOf(applyState);
            var neighbor = byFirstKey.lowerEntry(rows.to());
            if (neighbor != null
                    && Arrays.compareUnsigned(
                                    RowKeys.rowsOf(neighbor.getValue().validApplyState())
                                            .to(),
                                    rows.from())
                            > 0) {
                problem(replica.partition, "the apply state", "it claims rows of " + neighbor.getValue().partition);
            }
            replica.applyState = applyState;
            byFirstKey.put(rows.from(), replica);
            version(replica, "the apply state", applyState.getRecordVersion());
        } catch (InvalidProtocolBufferException | IllegalArgumentException e) {
            problem(replica.partition, "the apply state", "it does not decode: " + e.getMessage());
        }
    }

    private void version(Counts replica, String row, int version) {
        if (version != Rows.RECORD_VERSION) {
            problem(
                    replica.partition,
                    row,
                    "it has record version " + Integer.toUnsignedString(version) + "; this release knows "
                            + Rows.RECORD_VERSION);
        }
    }

    @SuppressWarnings("IgnoredPureGetter") // Some rows are parsed only to find out whether parsing fails.
    private void data(Counts replica, byte[] key, byte[] row) throws RocksDBException {
        byte kind = RowLayout.typeOf(key);
        var rest = RowLayout.keyIn(key);
        String where = switch (kind) {
            case RowLayout.VALUE -> "the value of key " + quoted(rest);
            case RowLayout.FIELD -> "the field " + quoted(rest);
            case RowLayout.SESSION -> "the session row " + quoted(rest);
            case RowLayout.REQUEST -> "the outcome of a request id";
            case RowLayout.EXPIRY -> "an entry of the expiry index";
            case RowLayout.ORDERED -> "the ordered index's copy of key " + quoted(rest);
            case RowLayout.INDEXES -> "the search index row " + quoted(rest);
            default -> name(key);
        };
        try {
            switch (kind) {
                case RowLayout.VALUE -> value(replica, where, rest, StoredValue.parseFrom(row));
                case RowLayout.FIELD -> StoredField.parseFrom(row);
                case RowLayout.SESSION -> StoredSession.parseFrom(row);
                case RowLayout.REQUEST -> StoredRequest.parseFrom(row);
                case RowLayout.INDEXES -> StoredIndex.parseFrom(row);
                case RowLayout.EXPIRY -> ExpiryEntry.of(key);
                case RowLayout.ORDERED -> {
                    byte[] original = RowKeys.row(replica.validApplyState().getDataId(), RowLayout.value(rest));
                    if (!Arrays.equals(db.get(reading, original), row)) {
                        problem(replica.partition, where, "it differs from the key's value");
                    }
                }
                default -> {
                    problem(replica.partition, where, "there is no kind " + kind + " of rows");
                    return;
                }
            }
            replica.kinds[kind]++;
        } catch (InvalidProtocolBufferException | IndexOutOfBoundsException e) {
            problem(replica.partition, where, "it does not decode: " + e.getMessage());
        }
    }

    private void value(Counts replica, String where, ByteString key, StoredValue value) throws RocksDBException {
        replica.fields += PackedRows.separateRows(value);
        if (PackedRows.isPacked(value)) {
            packedRows(replica, where, value);
        }
        if (Long.compareUnsigned(value.getVersion(), replica.validApplyState().getRevision()) > 0) {
            problem(
                    replica.partition,
                    where,
                    "its version is " + value.getVersion() + ", and only "
                            + replica.validApplyState().getRevision() + " writes were applied");
        }
        if (Expiry.dueMillis(value) != 0) {
            var indexed = RowKeys.row(
                    replica.validApplyState().getDataId(), new ExpiryEntry(Expiry.dueMillis(value), key).rowKey());
            if (db.get(reading, indexed) == null) {
                problem(
                        replica.partition,
                        where,
                        "it has an expiry time but no entry in the expiry index: it would never be removed");
            }
        }
    }

    private void packedRows(Counts replica, String where, StoredValue header) {
        try {
            if (!PackedRows.of(header).isSorted()) {
                problem(replica.partition, where, "its packed rows are not in the order of their names");
            }
        } catch (IllegalArgumentException malformed) {
            problem(replica.partition, where, Exceptions.messageOf(malformed));
        }
    }

    private static String quoted(ByteString bytes) {
        return "'" + TextFormat.escapeBytes(bytes) + "'";
    }

    private static String name(byte[] key) {
        return key.length == 0
                ? "the beginning"
                : "the row with key " + HexFormat.of().formatHex(key, 0, Math.min(key.length, 64));
    }
}
