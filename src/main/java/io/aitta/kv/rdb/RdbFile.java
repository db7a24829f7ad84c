package io.aitta.kv.rdb;

import static com.google.common.base.Preconditions.checkArgument;

import com.google.protobuf.ByteString;
import com.google.protobuf.TextFormat;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.proto.v1.ValueType;
import java.io.DataInput;
import java.io.IOException;
import java.io.UncheckedIOException;

/** Reads a snapshot of a Redis server: the values of {@link Rdb}, each with its key, between records of metadata. */
public final class RdbFile {
    /** The file begins with "REDIS" and four digits, or with "VALKEY" and three digits. */
    private static final int HEADER_BYTES = 9;

    private static final int SHOWN_KEY_BYTES = 256;

    /** The error message for a library of Redis Functions, which Aitta cannot import. */
    public static final String NO_FUNCTIONS = "functions are not supported; turn them into scripts";

    /**
     * An opcode with two meanings. In Redis it precedes metadata that a module has attached to the next key. In Valkey
     * it precedes the slots that are being imported.
     */
    private static final int KEY_METADATA_OR_SLOT_IMPORT = 0xf3;

    private static final int SLOT_SIZES = 0xf4;
    private static final int FUNCTIONS = 0xf5;
    private static final int MODULE_METADATA = 0xf7;
    private static final int IDLE_TIME = 0xf8;
    private static final int FREQUENCY = 0xf9;
    private static final int PROPERTY = 0xfa;
    private static final int DATABASE_SIZES = 0xfb;
    private static final int EXPIRY = 0xfc;
    private static final int DATABASE = 0xfe;

    public interface Visitor {
        /**
         * Receives one key. Must consume all elements of the value, because they are read from the file on demand.
         *
         * @param expiresAtMillis in Unix milliseconds; 0 for never. May be in the past
         */
        void key(int database, ByteString key, long expiresAtMillis, Rdb.StreamedValue value);

        /**
         * Receives something that Aitta cannot store, and that the reader has skipped: a value of a module's type, or a
         * library of functions. The key is empty for a library.
         */
        void unsupported(int database, ByteString key, String problem);

        /** Is called before the value of each key is read, so that a failure can be attributed to it. */
        default void beginKey(int database, ByteString key) {}

        /** Hears that the reader has skipped data of a module that belongs to no key, such as the definitions of search indexes. */
        default void moduleData(String typeName) {}

        /** Receives the checksum of a complete snapshot, even if Redis has left it out. */
        default void end(long checksum) {}
    }

    private final RdbInput in;
    private final Visitor visitor;
    private int database;
    private int streamDatabase;
    private long expiresAtMillis;
    private long checksum;

    private RdbFile(DataInput file, Visitor visitor) {
        in = new RdbInput((position, count) -> take(file, count));
        this.visitor = visitor;
    }

    /**
     * Reads up to the end of the snapshot, and no further. Only one string or packed container is in memory at a time.
     *
     * @return the database that is selected where the replication stream begins
     * @throws IllegalArgumentException if the snapshot is malformed, or has an unknown encoding
     */
    public static int read(DataInput file, Visitor visitor) throws IOException {
        try {
            return new RdbFile(file, visitor).readAll();
        } catch (UncheckedIOException e) {
            throw e.getCause();
        }
    }

    /** Names a key in a message. */
    public static String describe(int database, ByteString key) {
        String shown = TextFormat.escapeBytes(key.substring(0, Math.min(key.size(), SHOWN_KEY_BYTES)));
        return "database " + database + ", key '" + shown + (key.size() > SHOWN_KEY_BYTES ? "...'" : "'");
    }

    private ByteString take(DataInput file, int count) {
        var bytes = new byte[count];
        try {
            file.readFully(bytes);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        checksum = Crc64.update(checksum, bytes);
        return UnsafeByteOperations.unsafeWrap(bytes);
    }

    private int readAll() {
        String header = in.take(HEADER_BYTES).toStringUtf8();
        checkArgument(header.matches("(REDIS|VALKEY)\\d+"), "it is not in RDB format");
        for (int code = in.unsignedByte(); code != RdbInput.END; code = in.unsignedByte()) {
            switch (code) {
                case DATABASE -> database = (int) in.length();
                case EXPIRY -> expiresAtMillis = Math.max(1, in.littleEndian(Long.BYTES));
                case PROPERTY -> readProperty(in.string(), in.string());
                case FREQUENCY -> in.unsignedByte();
                case IDLE_TIME -> skipNumbers(1);
                case DATABASE_SIZES -> skipNumbers(2);
                case SLOT_SIZES -> skipNumbers(3);
                case MODULE_METADATA -> readModuleMetadata();
                case KEY_METADATA_OR_SLOT_IMPORT -> {
                    checkArgument(
                            header.startsWith("VALKEY"),
                            "a module has attached metadata to a key in database %s; flush the tables, and import"
                                    + " from the running server without --follow",
                            database);
                    in.string(); // the name of the job, which ranges of slots follow
                    skipNumbers(2 * (int) in.length());
                }
                case FUNCTIONS -> {
                    in.string();
                    visitor.unsupported(database, ByteString.EMPTY, NO_FUNCTIONS);
                }
                default -> readKey(code, in.string());
            }
        }
        readChecksum();
        return streamDatabase;
    }

    /** Redis writes 0 with {@code rdbchecksum no}. */
    private void readChecksum() {
        long computed = checksum;
        long stored = in.littleEndian(Long.BYTES);
        checkArgument(stored == 0 || stored == computed, "its checksum is wrong, so it is corrupt");
        visitor.end(computed);
    }

    /** A module that has nothing to save may still write a count of 0. */
    private void readModuleMetadata() {
        long moduleId = in.length();
        skipNumbers(2); // whether the data precedes or follows the keys
        if (skipModuleData()) {
            visitor.moduleData(RdbJson.nameOf(moduleId));
        }
    }

    private void readProperty(ByteString name, ByteString value) {
        if (name.toStringUtf8().equals("repl-stream-db")) {
            streamDatabase = Math.max(0, Integer.parseInt(value.toStringUtf8()));
        }
    }

    private void readKey(int encoding, ByteString key) {
        visitor.beginKey(database, key);
        boolean isOfModule = encoding == RdbJson.MODULE_VALUE;
        long moduleId = isOfModule ? in.length() : 0;
        if (isOfModule && !RdbJson.canRead(moduleId)) {
            skipModuleData();
            visitor.unsupported(database, key, RdbJson.problem(moduleId));
        } else {
            try {
                var value = isOfModule ? Rdb.document(in, moduleId) : readValue(encoding);
                visitor.key(database, key, expiresAtMillis, value);
            } catch (IllegalArgumentException e) {
                throw new IllegalArgumentException(describe(database, key) + ": " + e.getMessage(), e);
            }
        }
        expiresAtMillis = 0;
    }

    private Rdb.StreamedValue readValue(int encoding) {
        return encoding == Rdb.STRING
                ? new Rdb.StreamedValue(ValueType.VALUE_TYPE_STRING, in.stringInParts())
                : Rdb.read(in, encoding);
    }

    /** Skips the items after a module's id, which each begin with a type code. Returns whether any is not the integer 0. */
    private boolean skipModuleData() {
        boolean hasData = false;
        for (int kind = (int) in.length(); kind != 0; kind = (int) in.length()) {
            hasData |= kind > 2;
            switch (kind) {
                case 1, 2 -> hasData |= in.length() != 0;
                case 3 -> in.take(Float.BYTES);
                case 4 -> in.take(Double.BYTES);
                case 5 -> in.string();
                default -> throw new IllegalArgumentException("the data of a module is corrupt");
            }
        }
        return hasData;
    }

    private void skipNumbers(int count) {
        for (int i = 0; i < count; i++) {
            in.length();
        }
    }
}
