package io.aitta.node;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.file.StandardCopyOption.REPLACE_EXISTING;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.common.hash.Hashing;
import com.google.protobuf.ByteString;
import io.aitta.ReleaseFixtures;
import io.aitta.platform.config.ClusterVersionFile;
import io.aitta.platform.config.Directories;
import io.aitta.platform.security.Tokens;
import io.aitta.proto.v1.AcquireRequest;
import io.aitta.proto.v1.Claim;
import io.aitta.proto.v1.LockingGrpc;
import io.aitta.tools.cli.Shell;
import io.aitta.tools.cli.keys.EveryType;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.Metadata;
import io.grpc.stub.MetadataUtils;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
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
import java.util.zip.ZipOutputStream;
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
    private static final String ARROW = " => ";
    /** In the year 2200. */
    private static final String EXPIRY = "7258118400000";

    /** The id of the claim that holds the lock "leader", since cluster version 6. */
    private static final String CLAIM = "0123456789abcdef0123456789abcdef";

    /** They reach RocksDB and the full backup. */
    private static final List<String> FIRST_WRITES = List.of(
            "SET string hello PXAT " + EXPIRY,
            "SET deleted soon",
            "SET large-string " + "abc".repeat(9_000),
            "HSET hash a 1 b 2 c 3",
            "HPEXPIREAT hash " + EXPIRY + " FIELDS 1 a",
            "RPUSH list a b c",
            "SADD set a b 7",
            "PEXPIREAT set " + EXPIRY,
            "ZADD zset -inf a 1.5 b inf c",
            "ZADD large-zset " + join(1_700, i -> i + ".25 m" + i),
            "XADD stream 1-1 f a",
            "XADD stream 2-1 f b",
            "XGROUP CREATE stream workers 0",
            "XREADGROUP GROUP workers ann STREAMS stream >",
            "PFADD visitors a b c",
            "GEOADD places 13.361389 38.115556 palermo",
            "ARSET array 0 a b",
            "ARSET array 5000 c",
            "XADD idempotent IDMP producer name * f a",
            "SELECT ordered",
            "MSET b 2 a 1",
            "SELECT split",
            "MSET " + join(40, i -> "k" + i + " v" + i));

    /** They are only in the binlog, and in the incremental backup. */
    private static final List<String> LATER_WRITES = List.of(
            "DEL deleted",
            "SET later yes PXAT " + EXPIRY,
            "SETRANGE large-string 16380 across-chunks",
            "HDEL hash b",
            "LPOP list",
            "SADD set later",
            "ZADD large-zset 0.5 later",
            "XADD stream 3-1 f c",
            "XACK stream workers 1-1",
            "ARSET array 1 later",
            "XADD idempotent IDMP producer name * f a",
            "SELECT split",
            "SET k7 later");

    /**
     * Since cluster version 3, like {@link #FIRST_WRITES}. They follow the split, so the last ones go through the
     * table's coordinator.
     */
    private static final List<String> FIRST_WRITES_3 = List.of(
            "FT.CREATE books ON JSON PREFIX 1 book: SCHEMA $.title AS title TEXT $.year AS year NUMERIC SORTABLE"
                    + " $.tags[*] AS tags TAG $.place AS place GEO"
                    + " $.vector AS vector VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2",
            "FT.ALIASADD library books",
            "JSON.SET book:1 $ " + book("Kalevala", 1835),
            "JSON.SET book:2 $ " + book("Kanteletar", 1840),
            "JSON.SET large-json $ {\"null\":null,\"real\":-1.5,\"numbers\":["
                    + join(3_000, Integer::toString).replace(' ', ',') + "]}",
            "PEXPIREAT large-json " + EXPIRY,
            "SELECT split",
            "MSET " + join(8, i -> "account" + i + " 100"),
            "RPUSH inbox a b c",
            "LMOVE inbox done LEFT RIGHT");

    /** Since cluster version 3, like {@link #LATER_WRITES}. The binlogs get locks, write sets and a definition. */
    private static final List<String> LATER_WRITES_3 = List.of(
            "JSON.SET book:3 $ " + book("Kalevala", 1849),
            "JSON.DEL book:2",
            "JSON.NUMINCRBY large-json $.numbers[2000] 7",
            "HSET author:1 name Elias",
            "FT.CREATE authors PREFIX 1 author: SCHEMA name TAG",
            "SELECT split",
            "MULTI",
            "DECRBY account0 30",
            "INCRBY account1 10",
            "INCRBY account2 20",
            "LMOVE inbox done LEFT RIGHT",
            "EXEC");

    private static final List<String> READS_3 = List.of(
            "JSON.MGET book:1 book:2 book:3 $",
            "JSON.GET large-json $.numbers[1999:2002]",
            "JSON.GET large-json $.real",
            "JSON.ARRLEN large-json $.numbers",
            "PEXPIRETIME large-json",
            "FT.SEARCH library kalevala SORTBY year RETURN 1 year",
            "FT.SEARCH books @tags:{poems} SORTBY year DESC NOCONTENT",
            "FT.SEARCH authors @name:{elias}",
            "FT._DEFINITIONS",
            "SELECT split",
            "MGET " + join(8, i -> "account" + i),
            "LRANGE inbox 0 -1",
            "LRANGE done 0 -1",
            "SELECT default");

    private static final List<String> READS = List.of(
            "DBSIZE",
            "MGET string later deleted",
            "PEXPIRETIME string",
            "PEXPIRETIME later",
            "STRLEN large-string",
            "GETRANGE large-string 16370 16400",
            "HMGET hash a b c",
            "HPEXPIRETIME hash FIELDS 2 a c",
            "LRANGE list 0 -1",
            "SMISMEMBER set a b 7 later other",
            "PEXPIRETIME set",
            "ZRANGE zset 0 -1 WITHSCORES",
            "ZRANGE large-zset 700 701 WITHSCORES",
            "ZRANK large-zset m1200",
            "XRANGE stream - +",
            "XPENDING stream workers",
            "PFCOUNT visitors",
            "GEOHASH places palermo",
            "ARGET array 1",
            "ARGET array 5000",
            "XLEN idempotent",
            "SELECT ordered",
            "MGET a b",
            "SELECT split",
            "MGET " + join(40, i -> "k" + i));

    /** The releases without JSON, search indexes and coordinators. */
    private static final List<String> BEFORE_VERSION_3 = List.of("0.1.0", "0.2.0");

    /** Since cluster version 6: key prefixes, the right to flush, an expiry and a certificate. */
    private static final List<String> USERS_6 = List.of(
            "cart read-write:default/cart: --expires 2200-01-01T00:00:00Z",
            "cleaner read-write:split --flush",
            "web read-only --certificate CN=web");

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
    private static List<String> keysOf(AittaNode node) {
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
        if (!ReleaseFixtures.areToBeWritten()) {
            return;
        }
        Path fixtures = ReleaseFixtures.ofThisRelease();
        Path data = dir.resolve("data");
        Path backup = dir.resolve("backup");
        Path encrypted = Files.createDirectory(dir.resolve("encrypted"));
        var reads = new ArrayList<>(List.of("ACL GETUSER cart", "ACL GETUSER cleaner"));
        String lease;
        try (var node = start(dir, data)) {
            run(dir, node, "table create ordered --single-partition --ordered-index");
            run(dir, node, "table create split");
            send(node, FIRST_WRITES);
            run(dir, node, "table split split --partitions 4 --wait --yes");
            send(node, FIRST_WRITES_3);
            setWithRequestId(node, "in-store");
            USERS_6.forEach(user -> run(dir, node, "user create " + user));
            lease = Version7Fixtures.writeFirst(dir, node);
            // The other reads run as a user of the cluster, and begin with a stored script.
            String login = "AUTH reader "
                    + run(dir, node, "user create reader read-only").strip();
            reads.add(login);
            String loaded = send(node, List.of(login, "SCRIPT LOAD return(42)")).get(1);
            reads.add("EVALSHA_RO " + loaded.substring(loaded.indexOf(ARROW) + ARROW.length()) + " 0");
            reads.addAll(READS_3);
            reads.addAll(READS);
            reads.add("MGET in-store in-binlog");
        }
        // The backups are made from a copy, because the topology records their path.
        try (var node = start(dir, unzip(zip(data, dir.resolve("copy.zip")), dir.resolve("copy")))) {
            run(dir, node, "backup key create " + encrypted.resolve("key"));
            run(dir, node, "backup create --keep 9 " + backup);
            run(dir, node, "backup create " + locationAndKeyIn(encrypted));
            sendLaterWrites(node);
            Version7Fixtures.writeLater(dir, node, lease);
            run(dir, node, "backup create --keep 9 " + backup);
            run(dir, node, "backup create " + locationAndKeyIn(encrypted));
        }
        Path earlierStore = zip(data.resolve("store"), dir.resolve("store.zip"));
        try (var node = start(dir, data)) {
            sendLaterWrites(node);
            Version7Fixtures.writeLater(dir, node, lease).writeTo(fixtures);
            Files.write(fixtures.resolve("replies.txt"), send(node, reads));
            Files.write(fixtures.resolve("keys.txt"), keysOf(node));
            holdLock(dir, node);
            run(dir, node, "node maintenance n1 --for 24h --allow-downtime");
        }
        // As after a crash, the store is behind the binlogs.
        Directories.delete(data.resolve("store"));
        unzip(earlierStore, data.resolve("store"));
        zip(data, fixtures.resolve("data.zip"));
        zip(backup, fixtures.resolve("backup.zip"));
        zip(encrypted, fixtures.resolve(ENCRYPTED_BACKUP));
    }

    /** The lease outlasts the fixture, because a node counts its day from its own start. */
    private static void holdLock(Path dir, AittaNode node) throws IOException {
        run(dir, node, "table create locks");
        var headers = new Metadata();
        headers.put(Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER), "Bearer " + ADMIN_TOKEN);
        var channel = Grpc.newChannelBuilder(node.endpoint(), InsecureChannelCredentials.create())
                .intercept(MetadataUtils.newAttachHeadersInterceptor(headers))
                .build();
        try {
            LockingGrpc.newBlockingStub(channel)
                    .acquire(AcquireRequest.newBuilder()
                            .setTable("locks")
                            .setKey(ByteString.copyFromUtf8("leader"))
                            .setClaim(Claim.newBuilder().setId(CLAIM).setLeaseMillis(86_400_000))
                            .build())
                    .forEachRemaining(
                            response -> assertThat(response.getAcquired()).isTrue());
        } finally {
            channel.shutdownNow();
        }
    }

    private static void sendLaterWrites(AittaNode node) throws IOException, InterruptedException {
        send(node, LATER_WRITES);
        send(node, LATER_WRITES_3);
        setWithRequestId(node, "in-binlog");
    }

    /** Later runs cannot repeat the request, because its id has expired. But they read and replay the row of its outcome. */
    private static void setWithRequestId(AittaNode node, String key) throws IOException, InterruptedException {
        var uri = URI.create("http://127.0.0.1:" + node.httpAddress().getPort() + "/aitta/v1/tables/split/keys/" + key);
        var request = HttpRequest.newBuilder(uri)
                .version(HttpClient.Version.HTTP_1_1)
                .header("Authorization", "Bearer " + ADMIN_TOKEN)
                .header("Idempotency-Key", key)
                .PUT(HttpRequest.BodyPublishers.ofString("once"));
        var response = HttpClient.newHttpClient().send(request.build(), HttpResponse.BodyHandlers.ofString());
        assertThat(response.statusCode()).as(response.body()).isEqualTo(204);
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

    private static String book(String title, int year) {
        return "{\"title\":\"" + title + "\",\"year\":" + year
                + ",\"tags\":[\"poems\"],\"place\":\"24.94,60.17\",\"vector\":[1," + year + "]}";
    }

    private static String join(int count, IntFunction<String> item) {
        return IntStream.range(0, count).mapToObj(item).collect(Collectors.joining(" "));
    }

    /** Leaves out RocksDB's text log, which names the directory. */
    private static Path zip(Path directory, Path archive) throws IOException {
        try (var out = new ZipOutputStream(Files.newOutputStream(archive));
                var files = Files.walk(directory)) {
            for (Path file : files.filter(Files::isRegularFile).sorted().toList()) {
                if (!file.getFileName().toString().startsWith("LOG")) {
                    byte[] bytes = Files.readAllBytes(file);
                    assertThat(new String(bytes, ISO_8859_1)
                                    .contains(directory.getParent().toString()))
                            .as("%s has a path", file)
                            .isFalse();
                    out.putNextEntry(new ZipEntry(directory.relativize(file).toString()));
                    out.write(bytes);
                }
            }
        }
        return archive;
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
