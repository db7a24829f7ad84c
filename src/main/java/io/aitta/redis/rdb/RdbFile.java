package io.aitta.redis.rdb;

import static com.google.common.base.Preconditions.checkArgument;

import com.google.protobuf.ByteString;
import com.google.protobuf.TextFormat;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.proto.v1.ValueType;
import java.io.DataInput;
import java.io.EOFException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.Set;

/** Reads a snapshot of a Redis server: the values of {@link Rdb}, each with its key, between records of metadata. */
public final class RdbFile {
    /** The file begins with "REDIS" and four digits, or with "VALKEY" and three digits. */
    private static final int HEADER_BYTES = 9;

    private static final int SHOWN_KEY_BYTES = 256;

    /** Files before this version, which is that of Redis 2.6, end without a checksum. */
    private static final int FIRST_VERSION_WITH_CHECKSUM = 5;

    /** The data types under which RediSearch saves its indexes and dictionaries, and valkey-search its indexes. */
    public static final Set<String> SEARCH_TYPES = Set.of("ft_index0", "scdtype00", "Vk-Search", "SchMgr-VS");

    /** The error message for a library of Redis Functions, which Aitta cannot import. */
    public static final String NO_FUNCTIONS = "functions are not supported; turn them into scripts";

    /**
     * An opcode with two meanings. In Redis it precedes metadata that a module has attached to the next key. In Valkey
     * it precedes the slots that are being imported.
     */
    private static final int KEY_METADATA_OR_SLOT_IMPORT = 0xf3;

    /** A module's value as the release candidates of Redis 4.0 wrote it. Only that module knows where the value ends. */
    private static final int UNDELIMITED_MODULE_VALUE = 6;

    /** Redis Enterprise writes this before a key. */
    private static final int IDLE_TIME_IN_RAM = 0x6b;

    private static final int SLOT_SIZES = 0xf4;
    private static final int FUNCTIONS = 0xf5;
    private static final int FUNCTIONS_OF_RELEASE_CANDIDATE = 0xf6;
    private static final int MODULE_METADATA = 0xf7;
    private static final int IDLE_TIME = 0xf8;
    private static final int FREQUENCY = 0xf9;
    private static final int PROPERTY = 0xfa;
    private static final int DATABASE_SIZES = 0xfb;
    private static final int EXPIRY = 0xfc;
    private static final int EXPIRY_IN_SECONDS = 0xfd;
    private static final int DATABASE = 0xfe;

    /** A sign that a file may not have exactly the keys of an application. */
    public enum Origin {
        /** The file is the first part of an append-only log, and other files have the later writes. */
        APPEND_ONLY_BASE,
        /** Only Redis 7.4, Valkey 8 and later say that. */
        CLUSTER_NODE,
        /** The node was receiving slots, whose keys may be incomplete or outdated. */
        IMPORTING_SLOTS
    }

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

        /** May be called several times with the same origin. */
        default void origin(Origin origin) {}

        /** Receives the checksum of a complete snapshot, even if Redis has left it out. */
        default void end(long checksum) {}
    }

    private final RdbInput in;
    private final Visitor visitor;
    private boolean isOfValkey;
    private int version;
    private long readBytes;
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
        var reader = new RdbFile(file, visitor);
        try {
            return reader.readAll();
        } catch (UncheckedIOException e) {
            if (e.getCause() instanceof EOFException && reader.isOfNewerVersion()) {
                throw reader.blameVersion("it ends within a record", e);
            }
            throw e.getCause();
        } catch (IllegalArgumentException e) {
            throw reader.isOfNewerVersion() ? reader.blameVersion(String.valueOf(e.getMessage()), e) : e;
        }
    }

    /** Such a file is read all the same, because a new version usually only adds encodings. */
    private boolean isOfNewerVersion() {
        return version > (isOfValkey ? RdbVersion.VALKEY_9 : RdbVersion.REDIS_8_8).number();
    }

    private IllegalArgumentException blameVersion(String problem, Exception cause) {
        return new IllegalArgumentException(
                "it has RDB version " + version + ", which is newer than that of " + Rdb.NEWEST_SERVERS
                        + ". That may be why " + problem,
                cause);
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
        readBytes += count;
        checksum = Crc64.update(checksum, bytes);
        return UnsafeByteOperations.unsafeWrap(bytes);
    }

    private int readAll() {
        readHeader();
        for (int code = in.unsignedByte(); code != RdbInput.END; code = in.unsignedByte()) {
            switch (code) {
                case DATABASE -> {
                    long number = in.length();
                    checkArgument(number >= 0 && number <= Integer.MAX_VALUE, "the number of a database is invalid");
                    database = (int) number;
                }
                case EXPIRY -> expiresAtMillis = Math.max(1, in.littleEndian(Long.BYTES));
                case EXPIRY_IN_SECONDS -> expiresAtMillis = Math.max(1, 1_000 * in.littleEndian(Integer.BYTES));
                case PROPERTY -> readProperty(in.string(), in.string());
                case FREQUENCY -> in.unsignedByte();
                case IDLE_TIME, IDLE_TIME_IN_RAM -> skipNumbers(1);
                case DATABASE_SIZES -> skipNumbers(2);
                case SLOT_SIZES -> {
                    skipNumbers(3);
                    visitor.origin(Origin.CLUSTER_NODE);
                }
                case MODULE_METADATA -> readModuleMetadata();
                case KEY_METADATA_OR_SLOT_IMPORT -> {
                    checkArgument(
                            isOfValkey,
                            "a module has attached metadata to a key in database %s; flush the tables, and import"
                                    + " from the running server without --follow",
                            database);
                    in.string(); // the name of the job, which ranges of slots follow
                    in.repeat(() -> skipNumbers(2));
                    visitor.origin(Origin.IMPORTING_SLOTS);
                }
                case FUNCTIONS -> {
                    in.string();
                    visitor.unsupported(database, ByteString.EMPTY, NO_FUNCTIONS);
                }
                case FUNCTIONS_OF_RELEASE_CANDIDATE ->
                    throw new IllegalArgumentException("it has functions in the format of a release candidate of"
                            + " Redis 7.0 (record type 246); save it again after FUNCTION FLUSH");
                default -> {
                    requireKeyType(code);
                    readKey(code, in.string());
                }
            }
        }
        readChecksum();
        return streamDatabase;
    }

    private void readHeader() {
        String header = in.take(HEADER_BYTES).toString(StandardCharsets.ISO_8859_1);
        checkArgument(!header.startsWith("\037\213"), "it is compressed with gzip; decompress it first");
        checkArgument(
                !header.matches("(?s)(\\*\\d+\r|#TS:).*"),
                "it has commands, as an append-only file does; let Redis load it, and write an RDB file with SAVE");
        checkArgument(header.matches("(REDIS|VALKEY)\\d+"), "it is not in RDB format");
        isOfValkey = header.startsWith("VALKEY");
        version = Integer.parseInt(header.replaceFirst("\\D+", ""));
    }

    /** Must precede the reading of a key: a record of an unknown type may have none, and its bytes would be taken for a length. */
    private void requireKeyType(int code) {
        // Valkey will give its own meanings to the types that Redis has added since their formats diverged.
        int highest = isOfValkey ? Rdb.EXPIRING_HASH_OF_VALKEY : RdbArrays.ENCODING;
        checkArgument(
                code <= highest && code != 8,
                "the record at byte %s has the type %s, which %s do not write. Unless the data is corrupt, it is from"
                        + " another kind or version of server: copy with 'aitta import redis://HOST' without --follow",
                readBytes - 1,
                code,
                Rdb.NEWEST_SERVERS);
    }

    /** Redis writes 0 with {@code rdbchecksum no}. */
    private void readChecksum() {
        long computed = checksum;
        long stored = version < FIRST_VERSION_WITH_CHECKSUM ? 0 : in.littleEndian(Long.BYTES);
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
        if (name.size() > SHOWN_KEY_BYTES || value.size() > SHOWN_KEY_BYTES) {
            return;
        }
        switch (name.toStringUtf8()) {
            case "repl-stream-db" -> streamDatabase = Math.max(0, Integer.parseInt(value.toStringUtf8()));
            case "slot-info" -> visitor.origin(Origin.CLUSTER_NODE);
            // Before Redis 7, the field is aof-preamble, and the later writes follow in the same file.
            case "aof-base" -> {
                if (value.toStringUtf8().equals("1")) {
                    visitor.origin(Origin.APPEND_ONLY_BASE);
                }
            }
            default -> {}
        }
    }

    private void readKey(int encoding, ByteString key) {
        visitor.beginKey(database, key);
        if (encoding == UNDELIMITED_MODULE_VALUE) {
            throw new IllegalArgumentException(describe(database, key) + ": the module type "
                    + RdbJson.nameOf(in.length()) + " has the format of a release candidate of Redis 4.0, which cannot"
                    + " be skipped; delete the key, and save the file again");
        }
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
        if (encoding == Rdb.STRING) {
            return new Rdb.StreamedValue(ValueType.VALUE_TYPE_STRING, in.stringInParts());
        }
        var old = isOfValkey && encoding == Rdb.EXPIRING_HASH_OF_VALKEY ? null : OldEncodings.read(in, encoding);
        return old != null ? old : Rdb.read(in, encoding);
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
