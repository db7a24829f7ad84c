package io.aitta.tools.backup;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.common.base.Throwables;
import com.google.common.primitives.Bytes;
import io.aitta.tools.backup.BackupException.MissingKey;
import io.aitta.tools.backup.BackupException.Unauthentic;
import java.io.ByteArrayInputStream;
import java.io.Closeable;
import java.io.FilterInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.nio.file.NoSuchFileException;
import java.security.GeneralSecurityException;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/**
 * Encrypts and authenticates each file of another storage. A read returns only bytes that a holder of a key has written
 * under that name in this location, and reports the end of a file only where it really ended. Otherwise it throws
 * {@link Unauthentic}.
 *
 * <pre>
 *   "AITTAEN1", the id of the key (8 bytes), the id of the location (16 bytes)
 *   the ciphertext of Tink's streaming AEAD. Its associated data is the header above, followed by the file's name
 * </pre>
 *
 * <p>Names such as {@code 000001.json} are the same in all locations, and a location must remain readable when it is
 * copied to another URL. So a location has a random id, in the plain file {@link #MARKER}. A changed marker only makes the
 * files of the location unreadable.
 *
 * <p>Listings are not authenticated. The content of the files shows which others must exist: a {@link Manifest} has the
 * size and checksum of each segment, and each batch continues the {@link LogChain}. Nothing shows that the newest files
 * were removed, so a restore reports the time of the state that it has found.
 */
final class EncryptedStorage implements BackupStorage {
    static final String MARKER = "encrypted";

    private static final byte[] MAGIC = "AITTAEN1".getBytes(US_ASCII);
    private static final int LOCATION_ID_BYTES = 16;
    private static final int HEADER_BYTES = MAGIC.length + BackupKeys.ID_BYTES + LOCATION_ID_BYTES;

    private record Header(String keyId, String locationId) {
        /** Returns empty if the bytes are not the start of an encrypted file. */
        static Optional<Header> parse(byte[] bytes) {
            if (bytes.length < HEADER_BYTES || !Arrays.equals(bytes, 0, MAGIC.length, MAGIC, 0, MAGIC.length)) {
                return Optional.empty();
            }
            int split = MAGIC.length + BackupKeys.ID_BYTES;
            var hex = HexFormat.of();
            return Optional.of(
                    new Header(hex.formatHex(bytes, MAGIC.length, split), hex.formatHex(bytes, split, HEADER_BYTES)));
        }

        byte[] bytes() {
            return Bytes.concat(MAGIC, HexFormat.of().parseHex(keyId + locationId));
        }

        byte[] associatedData(String name) {
            return Bytes.concat(bytes(), name.getBytes(UTF_8));
        }
    }

    private final BackupStorage stored;
    private final BackupKeys keys;
    private final Set<String> usedKeys = ConcurrentHashMap.newKeySet();

    /** The content of the marker; null until it has been read. */
    private volatile @Nullable String locationId;

    EncryptedStorage(BackupStorage stored, BackupKeys keys) {
        this.stored = stored;
        this.keys = keys;
    }

    /** The id of the location in which a file was encrypted; empty if the file is not encrypted, or cannot be found. */
    static Optional<String> locationOf(BackupStorage stored, String name) throws IOException {
        try {
            return Header.parse(stored.readStart(name, HEADER_BYTES)).map(Header::locationId);
        } catch (NoSuchFileException | BackupException.Corrupt reportedByTheCatalog) {
            return Optional.empty();
        }
    }

    /** The ids of the old keys that no file has needed which was read so far. */
    List<String> unusedKeys() {
        var all = keys.current();
        return all.subList(0, all.size() - 1).stream()
                .map(BackupKeys.Key::id)
                .filter(id -> !usedKeys.contains(id))
                .toList();
    }

    private String locationId() throws IOException {
        String id = locationId;
        if (id == null) {
            try {
                id = new String(stored.readStart(MARKER, 2 * LOCATION_ID_BYTES), US_ASCII);
            } catch (NoSuchFileException e) {
                throw new BackupException("'" + locate(MARKER) + "' is missing", e);
            }
            if (!id.matches("[0-9a-f]{32}")) {
                throw new BackupException("'" + locate(MARKER) + "' is corrupt. Delete it and repeat the command,"
                        + " which then tells how to create it again");
            }
            locationId = id;
        }
        return id;
    }

    /** If two processes do this at once, one file wins, and both read that file afterwards. */
    private synchronized void markIfNew() throws IOException {
        if (locationId == null && !stored.exists(MARKER)) {
            try (var upload = stored.create(MARKER)) {
                upload.write((BackupKeys.randomHex(LOCATION_ID_BYTES) + "\n").getBytes(US_ASCII));
                upload.commit();
            }
        }
    }

    @Override
    public Upload create(String name) throws IOException {
        markIfNew();
        var all = keys.current();
        var key = all.get(all.size() - 1);
        var header = new Header(key.id(), locationId());
        var upload = stored.create(name);
        try {
            var ciphertext = streamTo(upload);
            ciphertext.write(header.bytes());
            return new Encrypting(key.cipher().newEncryptingStream(ciphertext, header.associatedData(name)), upload);
        } catch (GeneralSecurityException | IOException | RuntimeException e) {
            upload.close();
            Throwables.throwIfInstanceOf(e, IOException.class);
            Throwables.throwIfUnchecked(e);
            throw new IllegalStateException(e);
        }
    }

    private static OutputStream streamTo(Upload upload) {
        return new OutputStream() {
            @Override
            public void write(int value) throws IOException {
                upload.write(new byte[] {(byte) value});
            }

            @Override
            public void write(byte[] bytes, int offset, int length) throws IOException {
                upload.write(Arrays.copyOfRange(bytes, offset, offset + length));
            }
        };
    }

    private record Encrypting(OutputStream plaintext, Upload upload) implements Upload {
        @Override
        public void write(byte[] bytes) throws IOException {
            plaintext.write(bytes);
        }

        @Override
        public boolean commit() throws IOException {
            // This writes the last segment, which is marked as the last one.
            plaintext.close();
            return upload.commit();
        }

        @Override
        public void close() throws IOException {
            upload.close();
        }
    }

    @Override
    public InputStream read(String name) throws IOException {
        var ciphertext = stored.read(name);
        try {
            return decrypt(name, ciphertext);
        } catch (IOException | RuntimeException e) {
            ciphertext.close();
            throw e;
        }
    }

    @Override
    public byte[] readStart(String name, int length) throws IOException {
        // Only whole segments can be authenticated, and Tink looks beyond a segment to see whether it is the last one.
        byte[] start = stored.readStart(name, HEADER_BYTES + 2 * (length + BackupKeys.SEGMENT_BYTES));
        try (var in = decrypt(name, new ByteArrayInputStream(start))) {
            return in.readNBytes(length);
        }
    }

    private InputStream decrypt(String name, InputStream ciphertext) throws IOException {
        String file = "'" + locate(name) + "'";
        var header = Header.parse(ciphertext.readNBytes(HEADER_BYTES))
                .orElseThrow(() -> new Unauthentic(file + " is not encrypted, so it may be forged"));
        var key = keys.current().stream()
                .filter(candidate -> candidate.id().equals(header.keyId()))
                .findFirst()
                .orElseThrow(() -> new MissingKey(file + " needs the key " + header.keyId() + ", which '" + keys.file()
                        + "' lacks (is it the key file of another location, or a copy from before a rotation?)"));
        if (!header.locationId().equals(locationId())) {
            throw new Unauthentic(file + " belongs to another location than '" + locate(MARKER) + "'");
        }
        usedKeys.add(key.id());
        try {
            return new Decrypting(
                    key.cipher().newDecryptingStream(new Unchecked(ciphertext), header.associatedData(name)), file);
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(e);
        }
    }

    /** Tink reports a forgery as an {@link IOException}, so the failures of the storage pass through it unchecked. */
    private static final class Unchecked extends FilterInputStream {
        Unchecked(InputStream in) {
            super(in);
        }

        @Override
        public int read(byte[] into, int offset, int length) {
            try {
                return in.read(into, offset, length);
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }
    }

    private static final class Decrypting extends InputStream {
        private final InputStream plaintext;
        private final String file;

        Decrypting(InputStream plaintext, String file) {
            this.plaintext = plaintext;
            this.file = file;
        }

        @Override
        public int read() throws IOException {
            byte[] one = new byte[1];
            return readNBytes(one, 0, 1) == 0 ? -1 : Byte.toUnsignedInt(one[0]);
        }

        @Override
        public int read(byte[] into, int offset, int length) throws IOException {
            try {
                return plaintext.read(into, offset, length);
            } catch (UncheckedIOException ofStorage) {
                throw ofStorage.getCause();
            } catch (IOException e) {
                throw new Unauthentic(file + " is corrupt or forged: it was changed, cut off or renamed");
            }
        }

        @Override
        public void close() throws IOException {
            plaintext.close();
        }
    }

    @Override
    public String locate(String name) {
        return stored.locate(name);
    }

    @Override
    public List<String> list(String directory) throws IOException {
        return stored.list(directory);
    }

    @Override
    public boolean exists(String name) throws IOException {
        return stored.exists(name);
    }

    @Override
    public OptionalLong freeBytes() throws IOException {
        return stored.freeBytes();
    }

    @Override
    public Optional<String> advice() {
        return stored.advice();
    }

    @Override
    public void stopRetrying() {
        stored.stopRetrying();
    }

    @Override
    public void delete(String name) throws IOException {
        stored.delete(name);
    }

    @Override
    public void deleteDirectory(String name) throws IOException {
        stored.deleteDirectory(name);
    }

    @Override
    public void abortUploads(String directory) throws IOException {
        stored.abortUploads(directory);
    }

    @Override
    public Optional<Closeable> lock(String name) throws IOException {
        return stored.lock(name);
    }

    @Override
    public void close() throws IOException {
        stored.close();
    }
}
