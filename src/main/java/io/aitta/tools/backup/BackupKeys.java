package io.aitta.tools.backup;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;
import static java.nio.file.StandardOpenOption.APPEND;
import static java.nio.file.StandardOpenOption.CREATE_NEW;
import static java.nio.file.StandardOpenOption.WRITE;

import com.google.crypto.tink.StreamingAead;
import com.google.crypto.tink.subtle.AesGcmHkdfStreaming;
import io.aitta.common.ByteOrderMark;
import io.aitta.platform.config.DurableFile;
import io.aitta.platform.config.OwnerOnly;
import java.io.IOException;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.SecureRandom;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.regex.Pattern;

/**
 * A file with the keys of {@linkplain EncryptedStorage encrypted backups}. Each line has the id of a key and the key, in
 * hexadecimal. The last key encrypts, and all keys decrypt. The file is read again for each use, so a rotation reaches a
 * running backup. Thread-safe.
 */
public final class BackupKeys {
    static final int ID_BYTES = 8;

    /** The unit in which Tink encrypts and authenticates; part of the format. */
    static final int SEGMENT_BYTES = 64 << 10;

    private static final int KEY_BYTES = 32;
    private static final int MAX_FILE_BYTES = 1 << 20;
    private static final Pattern LINE = Pattern.compile("([0-9a-f]{16})\\s+([0-9a-f]{64})");
    private static final String COMMENT =
            "# Keys of Aitta backups: an id and a key on each line. The last key encrypts.\n";

    /** @param id is random and not secret. Each encrypted file names its key by this id */
    record Key(String id, StreamingAead cipher) {}

    private final Path file;

    /** The keys of a pipe, which can be read only once; empty for a regular file. */
    private final List<Key> ofPipe;

    /** @throws BackupException if the file is not a key file */
    public BackupKeys(Path file) throws IOException {
        this.file = file;
        var keys = read(file);
        this.ofPipe = Files.isRegularFile(file) ? List.of() : keys;
    }

    /**
     * Creates a file with one key, which only its owner can read, and returns the id of the key.
     *
     * @throws java.nio.file.FileAlreadyExistsException if the file exists
     */
    public static String create(Path file) throws IOException {
        try (var out = OwnerOnly.open(file, CREATE_NEW, WRITE)) {
            String id = writeNewKey(out, COMMENT);
            DurableFile.syncParent(file);
            return id;
        }
    }

    /** Adds a key, and returns its id. Appending keeps the file's owner and permissions, and cannot lose an old key. */
    public String rotate() throws IOException {
        if (!ofPipe.isEmpty()) {
            throw new BackupException("'" + file + "' is not a regular file, so no key can be added to it");
        }
        String lineBreak = Files.readString(file, ISO_8859_1).endsWith("\n") ? "" : "\n";
        try (var out = FileChannel.open(file, APPEND)) {
            return writeNewKey(out, lineBreak);
        }
    }

    private static String writeNewKey(FileChannel out, String before) throws IOException {
        String id = randomHex(ID_BYTES);
        Channels.newOutputStream(out).write((before + id + " " + randomHex(KEY_BYTES) + "\n").getBytes(ISO_8859_1));
        out.force(true);
        return id;
    }

    static String randomHex(int bytes) {
        var random = new byte[bytes];
        new SecureRandom().nextBytes(random);
        return HexFormat.of().formatHex(random);
    }

    Path file() {
        return file;
    }

    /** The keys that the file has now, the oldest first. Never empty. */
    List<Key> current() {
        try {
            return ofPipe.isEmpty() ? read(file) : ofPipe;
        } catch (IOException e) {
            // A caller would take a NoSuchFileException for a missing file of the backup.
            throw new BackupException("the key file '" + file + "' can no longer be read: " + e, e);
        }
    }

    private static List<Key> read(Path file) throws IOException {
        byte[] content;
        try (var in = Files.newInputStream(file)) {
            content = in.readNBytes(MAX_FILE_BYTES + 1);
        }
        if (content.length > MAX_FILE_BYTES) {
            throw invalid(file, "it is larger than 1 MiB");
        }
        var lines = ByteOrderMark.strip(new String(content, UTF_8))
                .lines()
                .map(String::strip)
                .toList();
        var keys = new ArrayList<Key>();
        for (int i = 0; i < lines.size(); i++) {
            var parts = LINE.matcher(lines.get(i));
            if (parts.matches()) {
                keys.add(new Key(parts.group(1), cipherOf(HexFormat.of().parseHex(parts.group(2)))));
            } else if (!lines.get(i).isEmpty() && !lines.get(i).startsWith("#")) {
                // The line is not repeated, because it may have a key.
                throw invalid(file, "line " + (i + 1) + " is not an id and a key, of 16 and 64 hexadecimal digits");
            }
        }
        if (keys.isEmpty()) {
            throw invalid(file, "it has no key");
        }
        return List.copyOf(keys);
    }

    /** Tink's AES256_GCM_HKDF, which derives a key of its own for each file from a random salt. */
    private static StreamingAead cipherOf(byte[] key) {
        try {
            return new AesGcmHkdfStreaming(key, "HmacSha256", KEY_BYTES, SEGMENT_BYTES, 0);
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(e);
        }
    }

    private static BackupException invalid(Path file, String why) {
        return new BackupException(
                "'" + file + "' is not a backup key file: " + why + ". 'aitta backup key create FILE' makes one");
    }
}
