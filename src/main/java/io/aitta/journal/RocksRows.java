package io.aitta.journal;

import io.aitta.store.Reclaimer;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.RocksIterator;
import org.rocksdb.WriteBatch;

/**
 * {@link BinlogRows} in a {@link RocksDatabase}. Keys begin with one byte for their kind:
 * <pre>
 *   v                   the version of this format
 *   n                   the next free number of a replica
 *   r PERSISTENCE ID    the replica's number
 *   d ROW KEY           up to where the replica's events were deleted; the row key has the sequence number 0
 *   c ROW KEY           a checkpoint
 *   e ROW KEY           an event
 * </pre>
 * Row keys are those of {@link RowKey}, 8 bytes, big-endian.
 */
final class RocksRows implements BinlogRows {
    /** The bytes of a key before the sequence number. */
    static final int PREFIX_BYTES = 1 + RowKey.REPLICA_BYTES;

    private static final byte[] VERSION = {'v'};
    private static final byte[] NEXT_REPLICA = {'n'};
    private static final byte REPLICA = 'r';
    private static final byte DELETED = 'd';
    private static final byte CHECKPOINT = 'c';
    private static final byte EVENT = 'e';

    private final RocksDatabase database;
    /** Null for a reader. */
    private final WriteBatch changes;
    /** The newest event of each replica that was written, by the open transaction too. Forgotten when one is rolled back. */
    private final Map<Integer, Long> newest = new HashMap<>();
    /** Replicas that the open transaction removes. */
    private final List<Integer> removed = new ArrayList<>();

    private final Runnable onClose;

    private RocksRows(RocksDatabase database, WriteBatch changes, Runnable onClose) {
        this.database = database;
        this.changes = changes;
        this.onClose = onClose;
    }

    static RocksRows ofWriter(RocksDatabase database) {
        var changes = new WriteBatch();
        return new RocksRows(database, changes, changes::close);
    }

    static RocksRows ofReader(RocksDatabase database, Runnable onClose) {
        return new RocksRows(database, null, onClose);
    }

    // ---- transactions -------------------------------------------------------------------------------------------

    WriteBatch changes() {
        return changes;
    }

    /** @param reclaimer frees the space of binlogs that were removed as a whole; the space of other rows is freed with time */
    void committed(Reclaimer reclaimer) {
        removed.forEach(replica -> {
            newest.remove(replica);
            reclaimer.reclaim(key(EVENT, replica, 0), key(EVENT, replica + 1, 0));
        });
        removed.clear();
        changes.clear();
    }

    void rolledBack() {
        newest.clear();
        removed.clear();
        changes.clear();
    }

    private interface Change {
        void to(WriteBatch batch) throws RocksDBException;
    }

    private void change(Change change) throws SQLException {
        try {
            change.to(changes);
        } catch (RocksDBException e) {
            throw new SQLException(e.getMessage(), e);
        }
    }

    /** Refuses a database of another version. A new database gets its version with the first commit. */
    void checkVersion() throws SQLException {
        byte[] found = database.whileOpen(db -> db.get(VERSION));
        int version = found == null
                ? JournalDatabase.SCHEMA_VERSION
                : ByteBuffer.wrap(found).getInt();
        if (version != JournalDatabase.SCHEMA_VERSION) {
            throw new JournalException("the journal's rows are of version " + version + ", this release reads version "
                    + JournalDatabase.SCHEMA_VERSION + "; start the release that wrote them");
        }
        change(batch -> batch.put(VERSION, number(version)));
    }

    // ---- replicas -----------------------------------------------------------------------------------------------

    @Override
    public Map<String, Integer> replicas() throws SQLException {
        var numbers = new HashMap<String, Integer>();
        database.whileOpen(db -> {
            try (var rows = db.newIterator()) {
                for (rows.seek(new byte[] {REPLICA}); rows.isValid() && rows.key()[0] == REPLICA; rows.next()) {
                    byte[] key = rows.key();
                    numbers.put(
                            new String(key, 1, key.length - 1, StandardCharsets.UTF_8),
                            ByteBuffer.wrap(rows.value()).getInt());
                }
                // An iterator that failed looks like one at its end.
                rows.status();
            }
            return null;
        });
        return numbers;
    }

    @Override
    public int addReplica(String persistenceId) throws SQLException {
        byte[] next = database.whileOpen(db -> db.get(NEXT_REPLICA));
        int replica = next == null ? 1 : ByteBuffer.wrap(next).getInt();
        change(batch -> {
            batch.put(NEXT_REPLICA, number(replica + 1));
            batch.put(replicaKey(persistenceId), number(replica));
        });
        return replica;
    }

    @Override
    public void removeReplica(String persistenceId, int replica) throws SQLException {
        removeCheckpoints(replica, 0, Long.MAX_VALUE, Long.MAX_VALUE);
        removed.add(replica);
        change(batch -> {
            batch.delete(replicaKey(persistenceId));
            batch.delete(key(DELETED, replica, 0));
        });
    }

    @Override
    public long deletedTo(int replica) throws SQLException {
        byte[] found = database.whileOpen(db -> db.get(key(DELETED, replica, 0)));
        return found == null ? 0 : ByteBuffer.wrap(found).getLong();
    }

    @Override
    public void markDeleted(int replica, long toSequence) throws SQLException {
        if (deletedTo(replica) < toSequence) {
            change(batch -> batch.put(
                    key(DELETED, replica, 0),
                    ByteBuffer.allocate(Long.BYTES).putLong(toSequence).array()));
        }
    }

    // ---- events -------------------------------------------------------------------------------------------------

    @Override
    public void insert(int replica, List<EventRow> events) throws SQLException {
        Long last = newest.get(replica);
        if (last == null) {
            last = newest(replica);
        }
        for (EventRow event : events) {
            if (event.sequenceNumber() <= last) {
                throw new JournalException("event " + event.sequenceNumber()
                        + " cannot be written: the binlog has got to " + last + " already");
            }
            last = event.sequenceNumber();
            change(batch -> batch.put(key(EVENT, replica, event.sequenceNumber()), encode(event)));
        }
        newest.put(replica, last);
    }

    @Override
    public List<EventRow> events(int replica, long from, long to, long maxBytes) throws SQLException {
        var found = new ArrayList<EventRow>();
        each(EVENT, replica, from, to, maxBytes, (sequenceNumber, row) -> found.add(decode(sequenceNumber, row)));
        return found;
    }

    @Override
    public Binlogs.Size size(int replica) throws SQLException {
        var size = new long[2];
        each(EVENT, replica, 0, Long.MAX_VALUE, Long.MAX_VALUE, (sequenceNumber, row) -> {
            size[0]++;
            size[1] += payloadBytes(row);
        });
        return new Binlogs.Size(size[0], size[1]);
    }

    private interface RowVisitor {
        void visit(long sequenceNumber, byte[] row);
    }

    /** Visits rows in their order: as many as have {@code maxBytes} of payload together, but at least one. */
    private void each(byte kind, int replica, long from, long to, long maxBytes, RowVisitor visitor)
            throws SQLException {
        byte[] end = key(kind, replica, to);
        database.whileOpen(db -> {
            try (var rows = db.newIterator()) {
                long bytes = 0;
                for (rows.seek(key(kind, replica, from)); isUpTo(rows, end); rows.next()) {
                    byte[] row = rows.value();
                    boolean isFirst = bytes == 0;
                    bytes += payloadBytes(row);
                    if (bytes > maxBytes && !isFirst) {
                        return null;
                    }
                    visitor.visit(RowKey.sequenceNumber(rowKey(rows)), row);
                }
                rows.status();
            }
            return null;
        });
    }

    private static boolean isUpTo(RocksIterator rows, byte[] end) {
        return rows.isValid() && Arrays.compareUnsigned(rows.key(), end) <= 0;
    }

    private static long rowKey(RocksIterator rows) {
        return ByteBuffer.wrap(rows.key()).getLong(1);
    }

    @Override
    public long newest(int replica) throws SQLException {
        return database.whileOpen(db -> last(db, EVENT, replica, Long.MAX_VALUE));
    }

    /** The sequence number of the last row up to one; 0 if there is none. */
    private static long last(RocksDB db, byte kind, int replica, long to) throws RocksDBException {
        try (var rows = db.newIterator()) {
            rows.seekForPrev(key(kind, replica, to));
            rows.status();
            boolean found = rows.isValid() && Arrays.compareUnsigned(rows.key(), key(kind, replica, 0)) >= 0;
            return found ? RowKey.sequenceNumber(rowKey(rows)) : 0;
        }
    }

    /** Removes events with a single mark, however many there are. */
    @Override
    public long removeOldest(int replica, long toSequence) throws SQLException {
        var range = new long[2];
        database.whileOpen(db -> {
            try (var rows = db.newIterator()) {
                rows.seek(key(EVENT, replica, 0));
                rows.status();
                boolean found = isUpTo(rows, key(EVENT, replica, toSequence));
                range[0] = found ? RowKey.sequenceNumber(rowKey(rows)) : 1;
                range[1] = found ? last(db, EVENT, replica, toSequence) : 0;
            }
            return null;
        });
        if (range[1] >= range[0]) {
            byte[] last = key(EVENT, replica, range[1]);
            change(batch -> batch.deleteRange(key(EVENT, replica, range[0]), Arrays.copyOf(last, last.length + 1)));
        }
        return range[1] - range[0] + 1;
    }

    // ---- checkpoints --------------------------------------------------------------------------------------------

    @Override
    public void saveCheckpoint(int replica, EventRow checkpoint) throws SQLException {
        change(batch -> batch.put(key(CHECKPOINT, replica, checkpoint.sequenceNumber()), encode(checkpoint)));
    }

    @Override
    public Optional<EventRow> checkpoint(int replica, long maxSequence, long maxMillis) throws SQLException {
        var found = new EventRow[1];
        each(CHECKPOINT, replica, 0, maxSequence, Long.MAX_VALUE, (sequenceNumber, row) -> {
            var checkpoint = decode(sequenceNumber, row);
            found[0] = checkpoint.writtenAtMillis() <= maxMillis ? checkpoint : found[0];
        });
        return Optional.ofNullable(found[0]);
    }

    @Override
    public void removeCheckpoints(int replica, long fromSequence, long toSequence, long maxMillis) throws SQLException {
        var old = new ArrayList<Long>();
        each(CHECKPOINT, replica, fromSequence, toSequence, Long.MAX_VALUE, (sequenceNumber, row) -> {
            if (decode(sequenceNumber, row).writtenAtMillis() <= maxMillis) {
                old.add(sequenceNumber);
            }
        });
        for (long sequenceNumber : old) {
            change(batch -> batch.delete(key(CHECKPOINT, replica, sequenceNumber)));
        }
    }

    // ---- bytes --------------------------------------------------------------------------------------------------

    private static byte[] key(byte kind, int replica, long sequenceNumber) {
        return ByteBuffer.allocate(1 + Long.BYTES)
                .put(kind)
                .putLong(RowKey.atMost(replica, sequenceNumber))
                .array();
    }

    private static byte[] replicaKey(String persistenceId) {
        byte[] id = persistenceId.getBytes(StandardCharsets.UTF_8);
        return ByteBuffer.allocate(1 + id.length).put(REPLICA).put(id).array();
    }

    private static byte[] number(int number) {
        return ByteBuffer.allocate(Integer.BYTES).putInt(number).array();
    }

    /** The payload's length comes first, so that it is known without looking at the rest. */
    private static byte[] encode(EventRow row) {
        byte[] writer = row.writer().getBytes(StandardCharsets.UTF_8);
        byte[] adapter = row.adapterManifest().getBytes(StandardCharsets.UTF_8);
        byte[] serializer = row.serializerManifest().getBytes(StandardCharsets.UTF_8);
        var bytes = ByteBuffer.allocate(2 * Integer.BYTES
                + Long.BYTES
                + 3 * Short.BYTES
                + writer.length
                + adapter.length
                + serializer.length
                + row.payload().length);
        bytes.putInt(row.payload().length).putLong(row.writtenAtMillis()).putInt(row.serializerId());
        for (byte[] text : List.of(writer, adapter, serializer)) {
            bytes.putShort((short) text.length).put(text);
        }
        return bytes.put(row.payload()).array();
    }

    private static int payloadBytes(byte[] row) {
        return ByteBuffer.wrap(row).getInt();
    }

    private static EventRow decode(long sequenceNumber, byte[] row) {
        var bytes = ByteBuffer.wrap(row);
        var payload = new byte[bytes.getInt()];
        long writtenAtMillis = bytes.getLong();
        int serializerId = bytes.getInt();
        String writer = text(bytes);
        String adapterManifest = text(bytes);
        String serializerManifest = text(bytes);
        bytes.get(payload);
        return new EventRow(
                sequenceNumber, writer, writtenAtMillis, adapterManifest, serializerId, serializerManifest, payload);
    }

    private static String text(ByteBuffer bytes) {
        var text = new byte[bytes.getShort()];
        bytes.get(text);
        return new String(text, StandardCharsets.UTF_8);
    }

    @Override
    public void close() {
        onClose.run();
    }
}
