package io.aitta.kv.rdb;

import static com.google.common.base.Preconditions.checkArgument;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import java.io.DataInput;
import java.io.IOException;
import java.io.UncheckedIOException;

/** Reads a snapshot of a Redis server: the values of {@link Rdb}, each with its key, between records of metadata. */
public final class RdbFile {
    /** The file begins with "REDIS" and four digits, or with "VALKEY" and three digits. */
    private static final int HEADER_BYTES = 9;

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
        void key(int database, ByteString key, long expiresAtMillis, Rdb.Unread value);

        /**
         * Receives something that Aitta cannot store, and that the reader has skipped: a value of a module's type, or a
         * library of functions. The key is empty for a library.
         */
        void unsupported(int database, ByteString key, String problem);
    }

    private final RdbInput in;
    private final Visitor visitor;
    private int database;
    private int streamDatabase;
    private long expiresAtMillis;

    private RdbFile(DataInput file, Visitor visitor) {
        in = new RdbInput((position, count) -> take(file, count), Long.MAX_VALUE / 2, bytes -> {});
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

    private static ByteString take(DataInput file, int count) {
        var bytes = new byte[count];
        try {
            file.readFully(bytes);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return UnsafeByteOperations.unsafeWrap(bytes);
    }

    private int readAll() {
        String header = in.take(HEADER_BYTES).toStringUtf8();
        checkArgument(header.matches("(REDIS|VALKEY)\\d+"), "it is not in RDB format");
        for (int code = in.unsignedByte(); code != RdbInput.END; code = in.unsignedByte()) {
            switch (code) {
                case DATABASE -> database = (int) in.length();
                case EXPIRY -> expiresAtMillis = in.littleEndian(Long.BYTES);
                case PROPERTY -> readProperty(in.string(), in.string());
                case FREQUENCY -> in.unsignedByte();
                case IDLE_TIME -> skipNumbers(1);
                case DATABASE_SIZES -> skipNumbers(2);
                case SLOT_SIZES -> skipNumbers(3);
                case MODULE_METADATA -> {
                    skipNumbers(1);
                    skipModuleData();
                }
                case KEY_METADATA_OR_SLOT_IMPORT -> {
                    checkArgument(
                            header.startsWith("VALKEY"),
                            "a module has attached metadata to a key in database %s; flush the tables, and import"
                                    + " without --follow",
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
        in.take(Long.BYTES); // a checksum, which Redis can be configured to leave out
        return streamDatabase;
    }

    private void readProperty(ByteString name, ByteString value) {
        if (name.toStringUtf8().equals("repl-stream-db")) {
            streamDatabase = Math.max(0, Integer.parseInt(value.toStringUtf8()));
        }
    }

    private void readKey(int encoding, ByteString key) {
        boolean isOfModule = encoding == RdbJson.MODULE_VALUE;
        long moduleId = isOfModule ? in.length() : 0;
        if (isOfModule && !RdbJson.canRead(moduleId)) {
            skipModuleData();
            visitor.unsupported(database, key, RdbJson.problem(moduleId));
        } else {
            try {
                var value = isOfModule ? Rdb.document(in, moduleId) : Rdb.read(in, encoding);
                visitor.key(database, key, expiresAtMillis, value);
            } catch (IllegalArgumentException e) {
                throw new IllegalArgumentException(
                        "database " + database + ", key '" + key.toStringUtf8() + "': " + e.getMessage(), e);
            }
        }
        expiresAtMillis = 0;
    }

    /** Skips the items after a module's id, which each begin with a type code. Code 0 ends the data. */
    private void skipModuleData() {
        for (int kind = (int) in.length(); kind != 0; kind = (int) in.length()) {
            switch (kind) {
                case 1, 2 -> skipNumbers(1);
                case 3 -> in.take(Float.BYTES);
                case 4 -> in.take(Double.BYTES);
                case 5 -> in.string();
                default -> throw new IllegalArgumentException("the data of a module is corrupt");
            }
        }
    }

    private void skipNumbers(int count) {
        for (int i = 0; i < count; i++) {
            in.length();
        }
    }
}
