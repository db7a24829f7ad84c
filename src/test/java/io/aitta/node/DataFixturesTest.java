package io.aitta.node;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.file.StandardCopyOption.REPLACE_EXISTING;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.common.hash.Hashing;
import io.aitta.ReleaseFixtures;
import io.aitta.platform.config.ClusterVersionFile;
import io.aitta.platform.config.Directories;
import io.aitta.platform.security.Tokens;
import io.aitta.tools.cli.Shell;
import io.aitta.tools.cli.keys.EveryType;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.IntFunction;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.zip.ZipEntry;
import java.util.zip.ZipInputStream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Starts a node on the data directory that each release has written ({@link ReleaseFixtures}). It must give the replies that the
 * release itself has given, which are in {@code replies.txt}, and have exactly the keys in {@code keys.txt}.
 */
@Tag("slow")
@Timeout(300)
class DataFixturesTest {
    private static final Duration LIMIT = Duration.ofMinutes(2);
    static final String ADMIN_TOKEN = "the-token-of-the-administrator-of-the-fixtures";
    static final String ARROW = " => ";
    /** The id of the claim that holds the lock "leader", since cluster version 6. */
    static final String CLAIM = "0123456789abcdef0123456789abcdef";

    /** The releases without JSON, search indexes and coordinators. */
    private static final List<String> BEFORE_VERSION_3 = List.of("0.1.0", "0.2.0");

    /** Only the releases since cluster version 6 have it. It has a key file, and a location with two backups. */
    static final String ENCRYPTED_BACKUP = "encrypted-backup.zip";

    /** The tables whose keys are in {@code keys.txt}. */
    private static final List<String> TABLES = List.of("default", "ordered", "split");

    /** For each type, the command that reads a whole value. */
    private static final Map<String, String> WHOLE_VALUE = Map.of(
            "string", "GET %s",
            "hash", "HGETALL %s",
            "set", "SMEMBERS %s",
            "list", "LRANGE %s 0 -1",
            "zset", "ZRANGE %s 0 -1 WITHSCORES",
            "stream", "XRANGE %s - +",
            "ReJSON-RL", "JSON.GET %s",
            "array", "ARGETRANGE %s 0 9999");

    @TempDir
    Path dir;

    @ParameterizedTest
    @MethodSource("io.aitta.ReleaseFixtures#all")
    void aNodeStartsOnTheDataDirectory(Path release) throws IOException {
        Path data = unzip(release.resolve("data.zip"), dir.resolve("data"));
        for (String part : List.of("binlog", "store")) {
            var inspected = new Shell("").run("inspect", part, data.toString());
            assertThat(inspected.status()).as(inspected.out() + inspected.err()).isZero();
        }
        try (var node = start(dir, data)) {
            hasTheDataOf(dir, release, node);
            if (hasVersion6(release)) {
                keepsTheLockAndTheMaintenance(node);
            }
            if (Version7Fixtures.areIn(release)) {
                Version7Fixtures.verifyDataDirectory(dir, release, node);
            }
            assertThat(run(dir, node, "-t ordered scan --ordered")).containsSubsequence("a", "1", "b", "2");
            writesAcrossPartitions(node);
            if (!isBeforeVersion3(release)) {
                // The coordinator and the indexer continue where they have stopped.
                var writes = List.of(
                        "JSON.SET book:4 $ " + book("Aapinen", 1543),
                        "FT.SEARCH library aapinen NOCONTENT",
                        "SELECT split",
                        "DEL " + join(8, i -> "account" + i));
                assertThat(send(node, writes))
                        .contains(writes.get(1) + ARROW + "[1, book:4]", writes.get(3) + ARROW + 8);
            }
        }
    }

    /** The tables of releases 0.1.0 and 0.2.0 have got their coordinators from the conversion. */
    private static void writesAcrossPartitions(AittaNode node) {
        var writes = List.of("SELECT split", "MSET " + join(7, i -> "k" + i + " v" + i));
        assertThat(send(node, writes)).contains(writes.get(1) + ARROW + "OK");
    }

    /** The time of the maintenance may be over, so only the history is certain to show it. */
    private void keepsTheLockAndTheMaintenance(AittaNode node) throws IOException {
        var contender = shell(dir, node, "-t locks lock leader --no-wait -- true");
        assertThat(contender.status()).as(contender.err()).isEqualTo(1);
        assertThat(run(dir, node, "-t locks get leader")).contains("lock " + CLAIM);
        assertThat(run(dir, node, "query --diff 1")).contains("maintenance");
    }

    @Test
    void aConversionContinuesAfterACrash() throws IOException {
        Path release = ReleaseFixtures.of("0.1.0");
        Path original = unzip(release.resolve("data.zip"), dir.resolve("original"));
        Path data = unzip(release.resolve("data.zip"), dir.resolve("data"));

        // The node has claimed the directory, and has not converted the topology.
        ClusterVersionFile.claim(data, Optional::empty);
        try (var node = start(dir, data)) {
            writesAcrossPartitions(node);
        }

        // The binlog of _meta has the converted topology. Neither the store nor the cached topology has it.
        Directories.delete(data.resolve("store"));
        Files.move(original.resolve("store"), data.resolve("store"));
        Files.move(original.resolve("topology.bin"), data.resolve("topology.bin"), REPLACE_EXISTING);
        try (var node = start(dir, data)) {
            hasTheDataOf(dir, release, node);
            writesAcrossPartitions(node);
            assertThat(run(dir, node, "query --diff 1")).containsOnlyOnce("was converted");
            run(dir, node, "upgrade finalize --yes");
        }
    }

    /** Release 0.4.0 was killed when one merge had paused the table "paused", and another had emptied the table "split". */
    @Test
    void theUnfinishedMergesOfRelease040LoseNoKey() throws IOException {
        Path release = ReleaseFixtures.of("0.4.0");
        unzip(release.resolve("unfinished-merges.zip"), dir);
        try (var node = start(dir, dir.resolve("data"))) {
            assertThat(send(node, List.of("SELECT paused", "MGET a b"))).contains("MGET a b" + ARROW + "[1, 2]");

            assertThatThrownBy(() -> send(node, List.of("SELECT split", "GET k1")))
                    .hasMessageContaining("aitta restore");
            String report = shell(dir, node, "check").out().replaceAll("\\s+", " ");
            var advice = Pattern.compile("'aitta (restore LOCATION [^']*)'").matcher(report);
            assertThat(advice.find()).as(report).isTrue();
            run(
                    dir,
                    node,
                    advice.group(1).replace("LOCATION", dir.resolve("backup").toString()));
            assertThat(keysOf(node)).isEqualTo(Files.readAllLines(release.resolve("keys.txt")));
        }
    }

    static String locationAndKeyIn(Path directory) {
        return directory.resolve("location") + " --backup-key-file " + directory.resolve("key");
    }

    private static boolean isBeforeVersion3(Path release) {
        return BEFORE_VERSION_3.contains(release.getFileName().toString());
    }

    static boolean hasVersion6(Path release) {
        return Files.exists(release.resolve(ENCRYPTED_BACKUP));
    }

    /** The hash of each file, except for the lock file, which has only a process id. */
    static Map<Path, Integer> contentOf(Path data) throws IOException {
        var content = new TreeMap<Path, Integer>();
        try (var files = Files.walk(data)) {
            for (Path file : files.filter(Files::isRegularFile).toList()) {
                content.put(file, Arrays.hashCode(Files.readAllBytes(file)));
            }
        }
        content.remove(data.resolve("lock"));
        return content;
    }

    static void hasTheDataOf(Path dir, Path release, AittaNode node) throws IOException {
        var recorded = Files.readAllLines(release.resolve("replies.txt"));
        var commands = recorded.stream()
                .map(line -> line.substring(0, line.indexOf(ARROW)))
                .toList();
        assertThat(send(node, commands)).isEqualTo(recorded);
        assertThat(keysOf(node)).isEqualTo(Files.readAllLines(release.resolve("keys.txt")));
        assertThat(run(dir, node, "table list"))
                .containsPattern("split +auto +4 ")
                .contains("ordered has an ordered index");
        if (hasVersion6(release)) {
            assertThat(run(dir, node, "user list"))
                    .containsPattern("cart .* token until 2200-01-01T00:00:00Z .* read-write:default/cart:")
                    .containsPattern("web .*CN=web");
        }
        if (Version7Fixtures.areIn(release)) {
            Version7Fixtures.verifySettings(dir, node);
        }
    }

    /** For each key: its table, name, type and expiry time, and a hash of its value. */
    static List<String> keysOf(AittaNode node) {
        var lines = new ArrayList<String>();
        try (var redis = new EveryType(node.redisAddress())) {
            redis.run("AUTH " + ADMIN_TOKEN);
            for (String table : TABLES) {
                redis.run("SELECT " + table);
                for (String key : new TreeSet<>(redis.jedis().keys("*"))) {
                    String type = redis.jedis().type(key);
                    String value =
                            redis.run(WHOLE_VALUE.get(type).formatted(key)).toString();
                    String hash = Hashing.sha256().hashString(value, ISO_8859_1).toString();
                    String expiry = redis.run("PEXPIRETIME " + key).toString();
                    lines.add(String.join(" ", table, key, type, expiry, hash.substring(0, 16)));
                }
            }
        }
        return lines;
    }

    @BeforeAll
    @Timeout(600)
    static void writeIfAsked(@TempDir Path dir) throws IOException, InterruptedException {
        if (ReleaseFixtures.areToBeWritten()) {
            DataFixturesWriter.write(dir);
        }
    }

    static AittaNode start(Path dir, Path data) throws IOException {
        Files.writeString(dir.resolve("token"), ADMIN_TOKEN);
        Path tokens = Files.writeString(dir.resolve("tokens"), "root " + Tokens.hashed(ADMIN_TOKEN) + " admin\n");
        return AittaNode.builder()
                .dataDir(data)
                .set("aitta.node.id", "n1")
                // A search waits for the build of its index until the deadline.
                .set("aitta.grpc.default-deadline", "60s")
                .set("aitta.security.token-file", tokens)
                .start()
                .awaitReady(LIMIT);
    }

    private static Shell.Result shell(Path dir, AittaNode node, String line) {
        return new Shell(node.endpoint()).runLine("--timeout 2m --token-file " + dir.resolve("token") + " " + line);
    }

    static String run(Path dir, AittaNode node, String line) {
        var result = shell(dir, node, line);
        assertThat(result.status())
                .as("%s: %s%s", line, result.out(), result.err())
                .isZero();
        return result.out();
    }

    /** Returns each Redis command with its reply. */
    static List<String> send(AittaNode node, List<String> commands) {
        try (var redis = new EveryType(node.redisAddress())) {
            redis.run("AUTH " + ADMIN_TOKEN);
            return commands.stream()
                    .map(command -> command + ARROW + redis.run(command))
                    .toList();
        }
    }

    static String book(String title, int year) {
        return "{\"title\":\"" + title + "\",\"year\":" + year
                + ",\"tags\":[\"poems\"],\"place\":\"24.94,60.17\",\"vector\":[1," + year + "]}";
    }

    static String join(int count, IntFunction<String> item) {
        return IntStream.range(0, count).mapToObj(item).collect(Collectors.joining(" "));
    }

    static Path unzip(Path archive, Path directory) throws IOException {
        try (var in = new ZipInputStream(Files.newInputStream(archive))) {
            for (ZipEntry entry; (entry = in.getNextEntry()) != null; ) {
                Path file = directory.resolve(entry.getName());
                Files.createDirectories(file.getParent());
                Files.copy(in, file);
            }
        }
        return directory;
    }
}
