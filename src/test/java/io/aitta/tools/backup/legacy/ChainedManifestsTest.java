package io.aitta.tools.backup.legacy;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import io.aitta.ReleaseFixtures;
import io.aitta.SingleNodeFixture;
import io.aitta.tools.backup.BackupRepository;
import io.aitta.tools.backup.Retention;
import io.aitta.tools.cli.Shell;
import io.aitta.tools.cli.keys.EveryType;
import java.io.IOException;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.zip.CRC32C;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Restores each state of {@code history.zip}, which the release itself has written. Backup 1 is full, 2 follows a split
 * of the table, and 3 a flush. Release 0.2.0 has then begun a continuous backup with the full backup 4, and has made the
 * incremental backup 5 beside it. {@code states.txt} has all keys of the table for each backup, and for times in between.
 */
@Tag("slow")
class ChainedManifestsTest extends SingleNodeFixture {
    private static final String NEWEST = "newest";

    @TempDir
    private Path dir;

    /** By the value of {@code --until}. */
    private final Map<String, String> states = new LinkedHashMap<>();

    @ParameterizedTest
    @ValueSource(strings = {"0.1.0", "0.2.0"})
    void eachBackupAndEachTimeInBetweenIsRestored(String release) throws IOException {
        unzip(release);
        assertThat(states).hasSizeGreaterThanOrEqualTo(7);
        states.keySet().forEach(this::assertRestores);
        assertThat(run("backup verify " + location()).out()).contains("no corruption found");
        assertThat(run("backup verify --deep " + location()).out()).contains("no corruption found");
    }

    @Test
    void retentionKeepsTheWholeChainOfABackupThatItKeeps() throws IOException {
        unzip("0.1.0");
        assertThat(deletedToKeepOne()).isEmpty();
        assertRestores("3");
    }

    @Test
    void retentionDeletesAChainThatNoBackupNeeds() throws IOException {
        unzip("0.2.0");
        assertThat(deletedToKeepOne()).containsExactly(1, 2, 3);
        assertRestores(NEWEST);
    }

    @Test
    void aChainThatLacksABackupIsNotRestored() throws IOException {
        unzip("0.1.0");
        Files.delete(location().resolve("000002.json"));
        assertThat(run("backup verify " + location()).err()).contains("backup 3 needs the data of backup 2");
        assertRejected(NEWEST, "000002.json' is missing");
        assertRestores("1");
    }

    @Test
    void aChainWithABackupOfAnotherClusterIsNotRestored() throws IOException {
        unzip("0.2.0");
        Files.delete(location().resolve("000002.json"));
        try (var other = FileSystems.newFileSystem(ReleaseFixtures.of("0.1.0").resolve("history.zip"))) {
            Files.copy(other.getPath("location", "000002.json"), location().resolve("000002.json"));
        }
        assertRejected("3", "needs the data of backup 2, which was replaced");
    }

    @Test
    void aTimeOutsideTheChainIsRejected() throws IOException {
        unzip("0.1.0");
        assertRejected("2020-01-01T00:00:00Z", "--until NUMBER");
        assertRejected("2200-01-01T00:00:00Z", "--until NUMBER");
    }

    @Test
    void aTableThatWasCreatedLaterDoesNotPreventTheRestoreOfAnother() throws IOException {
        unzip("0.1.0");
        editTablesOfBackup2(
                tables -> ((ObjectNode) tables.at("/0/files/0")).put("base", 0).put("timestampMillis", Long.MAX_VALUE));
        assertRestores(timeBeforeBackup2());
    }

    @Test
    void aTimeAtWhichADroppedTableMayHaveExistedIsNotRestoredWithoutIt() throws IOException {
        unzip("0.1.0");
        editTablesOfBackup2(tables -> tables.remove(0));
        var result = run("restore " + location() + " --overwrite --until " + timeBeforeBackup2());
        assertThat(result.status()).isEqualTo(3);
        assertThat(result.err()).contains("table 'default' was dropped between backups 1 and 2");
        assertRestores(timeBeforeBackup2());
    }

    private String timeBeforeBackup2() {
        return List.copyOf(states.keySet()).get(1);
    }

    /** The first table is 'default'. */
    private void editTablesOfBackup2(Consumer<ArrayNode> edit) throws IOException {
        var mapper = new ObjectMapper();
        var file = location().resolve("000002.json").toFile();
        var whole = (ObjectNode) mapper.readTree(file);
        edit.accept((ArrayNode) whole.at("/content/tables"));
        var crc = new CRC32C();
        crc.update(mapper.writeValueAsBytes(whole.path("content")));
        mapper.writeValue(file, whole.put("crc32c", Long.toHexString(crc.getValue())));
    }

    private List<Integer> deletedToKeepOne() throws IOException {
        try (var repository = BackupRepository.in(location())) {
            var catalog = repository.catalog();
            var newest = catalog.backup(catalog.newest()).orElseThrow();
            return Retention.apply(repository, newest, OptionalInt.of(1), warning -> {
                throw new AssertionError(warning);
            });
        }
    }

    private void assertRestores(String until) {
        var result = restore(until);
        assertThat(result.status()).as("%s: %s", until, result.err()).isZero();
        try (var redis = new EveryType(aitta.redisAddress())) {
            redis.run("SELECT history");
            var values = new TreeMap<String, Object>();
            redis.content().forEach((key, content) -> values.put(key, ((List<?>) content).get(2)));
            assertThat(values).as(until).hasToString(states.get(until));
        }
    }

    private void assertRejected(String until, String reason) {
        var result = restore(until);
        assertThat(result.status()).isEqualTo(3);
        assertThat(result.err()).contains(reason);
    }

    private Shell.Result restore(String until) {
        return run("restore " + location() + " --table history --overwrite"
                + (until.equals(NEWEST) ? "" : " --until " + until));
    }

    private static Shell.Result run(String line) {
        return new Shell(endpoints()).runLine("--timeout 2m " + line);
    }

    private Path location() {
        return dir.resolve("location");
    }

    private void unzip(String release) throws IOException {
        try (var zip = FileSystems.newFileSystem(ReleaseFixtures.of(release).resolve("history.zip"));
                var files = Files.walk(zip.getPath("/"))) {
            for (Path file : files.filter(Files::isRegularFile).toList()) {
                Path copy = dir.resolve(file.toString().substring(1));
                Files.createDirectories(copy.getParent());
                Files.copy(file, copy);
            }
        }
        for (String line : Files.readAllLines(dir.resolve("states.txt"))) {
            String[] parts = line.split(" => ", 2);
            states.put(parts[0], parts[1]);
        }
    }
}
