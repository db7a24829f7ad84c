package io.aitta.node;

import static io.aitta.node.DataFixturesTest.ADMIN_TOKEN;
import static io.aitta.node.DataFixturesTest.ARROW;
import static io.aitta.node.DataFixturesTest.CLAIM;
import static io.aitta.node.DataFixturesTest.ENCRYPTED_BACKUP;
import static io.aitta.node.DataFixturesTest.book;
import static io.aitta.node.DataFixturesTest.join;
import static io.aitta.node.DataFixturesTest.keysOf;
import static io.aitta.node.DataFixturesTest.locationAndKeyIn;
import static io.aitta.node.DataFixturesTest.run;
import static io.aitta.node.DataFixturesTest.send;
import static io.aitta.node.DataFixturesTest.start;
import static io.aitta.node.DataFixturesTest.unzip;
import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.ReleaseFixtures;
import io.aitta.platform.config.Directories;
import io.aitta.proto.v1.AcquireRequest;
import io.aitta.proto.v1.Claim;
import io.aitta.proto.v1.LockingGrpc;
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
import java.util.List;
import java.util.zip.ZipEntry;
import java.util.zip.ZipOutputStream;

/** Writes the data directory and the backups of this release, which {@link DataFixturesTest} and {@link BackupFixturesTest} read. */
final class DataFixturesWriter {
    /** In the year 2200. */
    private static final String EXPIRY = "7258118400000";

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

    /** Since cluster version 6: key prefixes, the right to flush, an expiry and a certificate. */
    private static final List<String> USERS_6 = List.of(
            "cart read-write:default/cart: --expires 2200-01-01T00:00:00Z",
            "cleaner read-write:split --flush",
            "web read-only --certificate CN=web");

    private DataFixturesWriter() {}

    /** @param dir an empty directory for temporary files */
    static void write(Path dir) throws IOException, InterruptedException {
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
            logTheAgeOfRequestIds(node);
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

    /** The removal of an expired key also logs the age of its partition's request ids, if that is above 10 s. */
    private static void logTheAgeOfRequestIds(AittaNode node) {
        send(node, List.of("SELECT split", "SET {in-binlog}brief x PX 11000"));
        Await.pass(Duration.ofSeconds(15));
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
}
