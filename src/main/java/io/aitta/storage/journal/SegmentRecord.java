package io.aitta.storage.journal;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.nio.ByteBuffer;

/**
 * One change of one binlog, as a {@link Segment} stores it. The state of the journal is the result of all records in
 * order.
 *
 * <pre>
 *   kind (1)  sequence number (8)  time (8)  persistence id
 *   serializer id (4)  serializer manifest  adapter manifest  writer  payload
 * </pre>
 *
 * Numbers are big-endian. Strings are UTF-8, after their length (2).
 *
 * @param row the event or checkpoint. In a deletion record, only the row's sequence number is used
 */
record SegmentRecord(Kind kind, String persistenceId, EventRow row) {
    private static final int FIXED_BYTES = 1 + 2 * Long.BYTES + Integer.BYTES + 4 * Short.BYTES;
    /**
     * The maximum size of all strings of a record together. It is small enough that a record with the largest payload
     * still fits the length field of a {@link Location}.
     */
    private static final int MAX_STRING_BYTES = 4096;

    /** The ordinal is persisted, so add new kinds at the end. */
    enum Kind {
        EVENT,
        SNAPSHOT,
        /** Deletes the events up to a sequence number. It also keeps that number from being used again. */
        DELETE_EVENTS,
        DELETE_SNAPSHOT,
        /** Deletes a whole binlog. */
        DROP;

        private static final Kind[] ALL = values();
    }

    /** The part of a record that the index needs. */
    record Key(Kind kind, String persistenceId, long sequenceNumber, long writtenAtMillis) {
        /** The size without the persistence id's characters. */
        static final int FIXED_BYTES = 1 + 2 * Long.BYTES + Short.BYTES;

        static final int MAX_BYTES = FIXED_BYTES + MAX_STRING_BYTES;

        /** The size of the encoded key that begins at this index. */
        static int sizeAt(ByteBuffer bytes, int at) {
            return FIXED_BYTES + Short.toUnsignedInt(bytes.getShort(at + FIXED_BYTES - Short.BYTES));
        }

        /** Decodes a key at the buffer's position, and advances the position past the key. */
        static Key decode(ByteBuffer bytes) {
            Kind kind = Kind.ALL[bytes.get()];
            long sequenceNumber = bytes.getLong();
            long writtenAtMillis = bytes.getLong();
            return new Key(kind, string(bytes), sequenceNumber, writtenAtMillis);
        }
    }

    /** @throws JournalException if a string is too long */
    SegmentRecord {
        if (stringChars(persistenceId, row) * 3 > MAX_STRING_BYTES) {
            throw new JournalException("the id and the manifests of row " + row.sequenceNumber() + " of "
                    + persistenceId + " have more than " + MAX_STRING_BYTES / 3 + " characters");
        }
    }

    static SegmentRecord deletion(Kind kind, String persistenceId, long sequenceNumber) {
        return new SegmentRecord(kind, persistenceId, new EventRow(sequenceNumber, "", 0, "", 0, "", new byte[0]));
    }

    Key key() {
        return new Key(kind, persistenceId, row.sequenceNumber(), row.writtenAtMillis());
    }

    /** An upper bound on the encoded size. */
    int maxBytes() {
        return FIXED_BYTES + 3 * stringChars(persistenceId, row) + row.payload().length;
    }

    private static int stringChars(String persistenceId, EventRow row) {
        return persistenceId.length()
                + row.serializerManifest().length()
                + row.adapterManifest().length()
                + row.writer().length();
    }

    void encode(ByteBuffer bytes) {
        bytes.put((byte) kind.ordinal()).putLong(row.sequenceNumber()).putLong(row.writtenAtMillis());
        put(bytes, persistenceId);
        bytes.putInt(row.serializerId());
        put(bytes, row.serializerManifest());
        put(bytes, row.adapterManifest());
        put(bytes, row.writer());
        bytes.put(row.payload());
    }

    /** @param bytes a heap buffer whose remaining bytes are one record */
    static SegmentRecord decode(ByteBuffer bytes) {
        var key = Key.decode(bytes);
        int serializerId = bytes.getInt();
        String serializerManifest = string(bytes);
        String adapterManifest = string(bytes);
        String writer = string(bytes);
        var payload = new byte[bytes.remaining()];
        bytes.get(payload);
        var row = new EventRow(
                key.sequenceNumber(),
                writer,
                key.writtenAtMillis(),
                adapterManifest,
                serializerId,
                serializerManifest,
                payload);
        return new SegmentRecord(key.kind(), key.persistenceId(), row);
    }

    private static void put(ByteBuffer bytes, String string) {
        byte[] encoded = string.getBytes(UTF_8);
        bytes.putShort((short) encoded.length).put(encoded);
    }

    private static String string(ByteBuffer bytes) {
        int length = bytes.getShort();
        var string = new String(bytes.array(), bytes.arrayOffset() + bytes.position(), length, UTF_8);
        bytes.position(bytes.position() + length);
        return string;
    }
}
