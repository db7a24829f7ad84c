package io.aitta.tools.backup;

import static io.aitta.tools.backup.BackupKeys.SEGMENT_BYTES;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.common.reflect.Reflection;
import io.aitta.tools.backup.BackupException.MissingKey;
import io.aitta.tools.backup.BackupException.Unauthentic;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.SequenceInputStream;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Single encrypted files, and the key file. */
class EncryptedStorageTest {
    /** The header of a file, which precedes Tink's first segment. */
    private static final int HEADER = 32;

    /** What fits into the first segment, beside Tink's header and the tag. */
    private static final int FIRST = SEGMENT_BYTES - 40 - 16;

    private final SimulatedStorage bucket = new SimulatedStorage();
    private BackupKeys keys;
    private EncryptedStorage storage;

    @BeforeEach
    void createKeys(@TempDir Path directory) throws IOException {
        keys = BackupWorld.newKeys(directory);
        storage = new EncryptedStorage(bucket, keys);
    }

    private static byte[] write(BackupStorage to, String name, int size) throws IOException {
        var bytes = new byte[size];
        new Random(size).nextBytes(bytes);
        try (var upload = to.create(name)) {
            upload.write(bytes);
            assertThat(upload.commit()).isTrue();
        }
        return bytes;
    }

    private byte[] read(String name) throws IOException {
        try (var in = storage.read(name)) {
            return in.readAllBytes();
        }
    }

    private void isRejected(byte[] content, String problem) {
        bucket.files.put("file", content);
        assertThatThrownBy(() -> read("file"))
                .isInstanceOf(Unauthentic.class)
                .hasMessageContainingAll("bucket/file", problem);
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 1, FIRST - 1, FIRST, FIRST + 1, 5 * SEGMENT_BYTES})
    void aFileIsReadAsItWasWritten(int size) throws IOException {
        byte[] bytes = write(storage, "file", size);
        assertThat(read("file")).isEqualTo(bytes);
        for (int length : new int[] {24, FIRST, FIRST + 1}) {
            assertThat(storage.readStart("file", length)).isEqualTo(Arrays.copyOf(bytes, Math.min(size, length)));
        }
    }

    @Test
    void aFileOfThisFormatStaysReadable() throws IOException {
        Files.writeString(keys.file(), "0123456789abcdef " + "42".repeat(32));
        bucket.files.put(EncryptedStorage.MARKER, "77".repeat(16).getBytes());
        bucket.files.put(
                "log/old",
                HexFormat.of()
                        .parseHex("4149545441454e310123456789abcdef77777777777777777777777777777777"
                                + "28b0ed9219a2db515543946ced680499695f3cef2a2cf93680e1375def802d1119260d971e3823d1"
                                + "41547b04f0829dcbfc20531871a0b5259460942a36"));
        assertThat(read("log/old")).asString().isEqualTo("hello");

        write(storage, "large", 1 << 20);
        assertThat(bucket.files.get("large"))
                .as("17 segments, each with a tag")
                .hasSize((1 << 20) + HEADER + 40 + 17 * 16);
    }

    @Test
    void aChangeOrACutNearAnyBoundaryIsDetected() throws IOException {
        write(storage, "file", SEGMENT_BYTES + 100);
        byte[] intact = bucket.files.get("file");
        IntStream.range(0, intact.length)
                .filter(at -> (at + 20) % SEGMENT_BYTES < 120 || at > intact.length - 20)
                .forEach(at -> {
                    isRejected(Arrays.copyOf(intact, at), "");
                    byte[] changed = intact.clone();
                    changed[at] ^= 1;
                    isRejected(changed, "");
                });
        isRejected(Arrays.copyOf(intact, intact.length + 1), "corrupt or forged");
    }

    @Test
    void aFileOfAnotherNameOrLocationAndAPlainFileAreRejected() throws IOException {
        write(storage, "other", 10);
        isRejected(bucket.files.get("other"), "renamed");

        var elsewhere = new SimulatedStorage();
        write(new EncryptedStorage(elsewhere, keys), "file", 10);
        byte[] foreign = elsewhere.files.get("file");
        isRejected(foreign, "another location");
        System.arraycopy(bucket.files.get("other"), 0, foreign, 0, HEADER);
        isRejected(foreign, "corrupt or forged");

        isRejected(new byte[100], "is not encrypted");
    }

    @Test
    void aFailureOfTheStorageIsNotTakenForAForgery() throws IOException {
        write(storage, "file", 3 * SEGMENT_BYTES);
        var failure = new IOException("the disk has failed");
        var broken = new InputStream() {
            @Override
            public int read() throws IOException {
                throw failure;
            }
        };
        for (int length : new int[] {HEADER, HEADER + 100, 2 * SEGMENT_BYTES}) {
            var start = new ByteArrayInputStream(bucket.files.get("file"), 0, length);
            var failing = Reflection.newProxy(
                    BackupStorage.class,
                    (proxy, method, arguments) -> method.getName().equals("read")
                            ? new SequenceInputStream(start, broken)
                            : method.invoke(bucket, arguments));
            storage = new EncryptedStorage(failing, keys);
            assertThatThrownBy(() -> read("file")).isSameAs(failure);
        }
    }

    @Test
    void aRotationAppliesAtOnceAndOldFilesNeedTheirKey() throws IOException {
        byte[] old = write(storage, "old", 10);
        String first = keys.current().get(0).id();
        Files.writeString(keys.file(), Files.readString(keys.file()).strip());
        String second = keys.rotate();
        byte[] recent = write(storage, "recent", 20);
        assertThat(read("recent")).isEqualTo(recent);
        assertThat(storage.unusedKeys()).containsExactly(first);
        assertThat(read("old")).isEqualTo(old);
        assertThat(storage.unusedKeys()).isEmpty();

        Files.write(
                keys.file(),
                Files.readAllLines(keys.file()).stream()
                        .filter(line -> line.startsWith(second))
                        .toList());
        assertThat(read("recent")).isEqualTo(recent);
        assertThatThrownBy(() -> read("old")).isInstanceOf(MissingKey.class).hasMessageContaining(first);
    }

    @Test
    void aKeyFileIsPrivateNeverReplacedAndNeverQuoted() throws IOException {
        String content = Files.readString(keys.file());
        assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(keys.file())))
                .isEqualTo("rw-------");
        assertThatThrownBy(() -> BackupKeys.create(keys.file())).isInstanceOf(FileAlreadyExistsException.class);
        assertThat(keys.file()).hasContent(content);

        Files.writeString(keys.file(), content + "secret\n");
        assertThatThrownBy(keys::current).hasMessageContaining("line 3").hasMessageNotContaining("secret");
    }

    @Test
    void aKeyFileMayBeSavedWithAByteOrderMark() throws IOException {
        byte[] written = write(storage, "file", 100);
        Files.writeString(keys.file(), "\ufeff" + Files.readString(keys.file()).replace("\n", "\r\n"));
        assertThat(read("file")).isEqualTo(written);
        assertThat(write(storage, "next", 100)).isEqualTo(read("next"));
    }
}
