package io.aitta.storage.rocksdb;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.TextFormat;
import io.aitta.common.PartitionId;
import io.aitta.kv.RowLayout;
import io.aitta.kv.RowLayout.ExpiryEntry;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.StoredField;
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

    /** A problem, and where it was found. */
    public record Problem(String partition, String row, String what) {}

    /**
     * The number of rows of each kind.
     *
     * @param applyState null if it cannot be read
     */
    public record Replica(
            PartitionId partition,
            ApplyStateRecord applyState,
            long values,
            long fields,
            long sessions,
            long expiry,
            long bytes) {}

    /** @param problemsLeftOut number of further problems */
    public record Found(List<Replica> replicas, List<Problem> problems, long problemsLeftOut) {}

    private static final class Counts {
        final PartitionId partition;
        ApplyStateRecord applyState;
        final long[] kinds = new long[RowLayout.EXPIRY + 1];
        /** The number of fields that the hashes should have. */
        long fields;

        long bytes;

        Counts(PartitionId partition) {
            this.partition = partition;
        }
    }

    private final RocksDB db;
    private final ReadOptions reading = new ReadOptions().setFillCache(false).setVerifyChecksums(true);
    private final Map<Integer, Counts> dataIds = new TreeMap<>();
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
    public static Found inspect(Path directory) {
        NativeLibrary.load();
        try (var options = new Options();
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
     * Reads only the apply states of all replicas. Those that cannot be decoded are omitted.
     *
     * @throws StoreException if the store cannot be read
     */
    public static Map<PartitionId, ApplyStateRecord> applyStates(Path directory) {
        NativeLibrary.load();
        try (var options = new Options();
                var db = RocksDB.openReadOnly(options, directory.toString())) {
            var store = new OfflineStore(db);
            try (store.reading;
                    RocksIterator names = db.newIterator(store.reading)) {
                for (names.seek(RowKeys.namesStart());
                        names.isValid() && Arrays.compareUnsigned(names.key(), RowKeys.namesEnd()) < 0;
                        names.next()) {
                    store.ofStore(names.key(), names.value());
                }
                names.status();
                var applyStates = new HashMap<PartitionId, ApplyStateRecord>();
                for (var dataId : store.dataIds.entrySet()) {
                    byte[] row = db.get(store.reading, RowKeys.applyState(dataId.getKey()));
                    if (row != null) {
                        store.applyState(dataId.getValue(), row);
                    }
                    if (dataId.getValue().applyState != null) {
                        applyStates.put(dataId.getValue().partition, dataId.getValue().applyState);
                    }
                }
                return applyStates;
            }
        } catch (RocksDBException e) {
            throw CloseGuard.failure(directory, "be read", e);
        }
    }

    private Found inspect() {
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
        for (Counts found : dataIds.values()) {
            if (found.fields != found.kinds[RowLayout.FIELD]) {
                problem(
                        found.partition,
                        "the fields of hashes",
                        "there are " + found.kinds[RowLayout.FIELD] + ", and the hashes should have " + found.fields);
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
        return new Found(replicas, List.copyOf(problems), problemsLeftOut);
    }

    private void problem(Object partition, String row, String what) {
        if (problems.size() < MAX_PROBLEMS) {
            problems.add(new Problem(partition.toString(), row, what));
        } else {
            problemsLeftOut++;
        }
    }

    // ---- rows: a replica's come after the list of partitions, and its apply state before the rest --------------

    private void row(byte[] key, byte[] row) throws RocksDBException {
        if (key.length < RowKeys.FORMAT.length) {
            problem("", name(key), "the key is too short for a row of this store");
            return;
        }
        int dataId = ByteBuffer.wrap(key).getInt();
        if (dataId == 0) {
            ofStore(key, row);
            return;
        }
        var replica = dataIds.get(dataId);
        if (replica == null) {
            problem("", name(key), "it belongs to number " + dataId + ", which is not in the list of partitions");
            return;
        }
        replica.bytes += key.length + row.length;
        if (Arrays.equals(key, RowKeys.applyState(dataId))) {
            applyState(replica, row);
        } else if (key.length <= RowKeys.GENERATION_PREFIX_BYTES || key[4] != 1) {
            problem(replica.partition, name(key), "it is neither an apply state nor a row of data");
        } else if (replica.applyState == null
                || ByteBuffer.wrap(key, 5, 4).getInt() == replica.applyState.getGeneration()) {
            data(replica, dataId, key, row);
        }
        // Rows of other generations are left from an unfinished snapshot transfer. They are removed when the store is
        // opened.
    }

    private void ofStore(byte[] key, byte[] row) {
        boolean isNumber = row.length == Integer.BYTES;
        if (!isNumber) {
            problem("", name(key), "it should be a number of four bytes and has " + row.length);
        } else if (Arrays.equals(key, RowKeys.FORMAT)) {
            int format = ByteBuffer.wrap(row).getInt();
            if (format != RocksStore.FORMAT) {
                problem("", "the format", "it is " + format + "; this release knows " + RocksStore.FORMAT);
            }
        } else if (!Arrays.equals(key, RowKeys.NEXT_DATA_ID)) {
            partition(RowKeys.nameIn(key), ByteBuffer.wrap(row).getInt());
        }
    }

    private void partition(String name, int dataId) {
        try {
            var before = dataIds.put(dataId, new Counts(PartitionId.parse(name)));
            if (before != null) {
                problem(name, "the number " + dataId, before.partition + " has the same number");
            }
        } catch (IllegalArgumentException e) {
            problem(name, "the name", "it is not the name of a partition: " + e.getMessage());
        }
    }

    private void applyState(Counts replica, byte[] row) {
        try {
            replica.applyState = ApplyStateRecord.parseFrom(row);
            version(replica, "the apply state", replica.applyState.getRecordVersion());
        } catch (InvalidProtocolBufferException e) {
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

    private void data(Counts replica, int dataId, byte[] key, byte[] row) throws RocksDBException {
        byte kind = key[RowKeys.GENERATION_PREFIX_BYTES];
        var rest = ByteString.copyFrom(
                key, RowKeys.GENERATION_PREFIX_BYTES + 1, key.length - RowKeys.GENERATION_PREFIX_BYTES - 1);
        String where =
                switch (kind) {
                    case RowLayout.VALUE -> "the value of key " + quoted(rest);
                    case RowLayout.FIELD -> "the field " + quoted(rest);
                    case RowLayout.SESSION -> "the session row " + quoted(rest);
                    case RowLayout.EXPIRY -> "an entry of the expiry index";
                    default -> name(key);
                };
        try {
            switch (kind) {
                case RowLayout.VALUE -> value(replica, dataId, where, rest, StoredValue.parseFrom(row));
                case RowLayout.FIELD -> StoredField.parseFrom(row);
                case RowLayout.SESSION -> StoredSession.parseFrom(row);
                case RowLayout.EXPIRY -> RowKeys.leadingLong(rest);
                default -> {
                    problem(replica.partition, where, "there is no kind " + kind + " of rows");
                    return;
                }
            }
            replica.kinds[kind]++;
        } catch (InvalidProtocolBufferException | StoreException e) {
            problem(replica.partition, where, "it does not decode: " + e.getMessage());
        }
    }

    private void value(Counts replica, int dataId, String where, ByteString key, StoredValue value)
            throws RocksDBException {
        replica.fields += value.getFields();
        if (replica.applyState != null
                && Long.compareUnsigned(value.getVersion(), replica.applyState.getRevision()) > 0) {
            problem(
                    replica.partition,
                    where,
                    "its version is " + value.getVersion() + ", and only " + replica.applyState.getRevision()
                            + " writes were applied");
        }
        if (replica.applyState != null && value.getExpiresAtMillis() != 0) {
            var indexed = RowKeys.join(
                    RowKeys.generationStart(dataId, replica.applyState.getGeneration()),
                    new ExpiryEntry(value.getExpiresAtMillis(), key).rowKey());
            if (db.get(reading, indexed) == null) {
                problem(
                        replica.partition,
                        where,
                        "it has an expiry time but no entry in the expiry index: it would never be removed");
            }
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
