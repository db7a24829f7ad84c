package io.aitta.tools.backup;

import static io.aitta.tools.s3.SeaweedFs.BUCKET;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import com.sun.net.httpserver.HttpServer;
import io.aitta.ChildJvm;
import io.aitta.client.AittaClient;
import io.aitta.tools.cli.Shell;
import io.aitta.tools.s3.S3Storage;
import io.aitta.tools.s3.SeaweedFs;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.Optional;
import java.util.SplittableRandom;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInfo;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Backups to a real S3 server. Each test has a prefix of its own. */
@Tag("slow")
@Timeout(240)
class S3BackupTest extends BackupFixture {
    private static final int KILLED = 137;

    private static SeaweedFs s3;

    private String prefix;
    private String url;

    @BeforeAll
    static void start(@TempDir Path dir) throws IOException {
        s3 = new SeaweedFs(dir);
        s3.awaitReady();
    }

    @AfterAll
    static void stop() throws IOException {
        if (s3 != null) {
            s3.close();
        }
    }

    @BeforeEach
    void choosePrefix(TestInfo test) {
        prefix = "tests/" + test.getTestMethod().orElseThrow().getName() + "/";
        url = "s3://" + BUCKET + "/" + prefix;
    }

    /** @param changes names of variables, each followed by its value */
    private static Shell shell(String... changes) {
        var environment = new HashMap<>(s3.environment());
        for (int i = 0; i < changes.length; i += 2) {
            environment.put(changes[i], changes[i + 1]);
        }
        return new Shell(endpoints()).withEnvironment(environment);
    }

    private static String succeeds(String line) {
        var result = shell().runLine("--timeout 60s " + line);
        assertThat(result.status()).as(result.err()).isZero();
        return result.out();
    }

    private void restoresAsItIs() {
        succeeds("restore " + url + " --table t --as copy --overwrite");
        assertThat(content("copy")).isEqualTo(content("t"));
    }

    @Test
    void aScheduleKeepsTheNewestBackupsAndTheirBases() {
        createFilled("t", 2, 100);
        s3.put(prefix + "notes.txt", new byte[1]);
        for (int number = 1; number <= 4; number++) {
            put("t", "key-1", "before backup " + number);
            assertThat(succeeds("-o json backup create " + url + " -t t --keep 2"))
                    .contains(number == 4 ? "\"deleted\":[1,2]" : "\"deleted\":[]");
        }
        assertThat(succeeds("backup list " + url)).matches("NUMBER.*\n *3 .*whole.*\n *4 .*changes.*\n");
        assertThat(s3.keys(prefix))
                .allMatch(key -> key.matches(prefix + "(00000[34].*|log/.*|claims/keep-2/[34]|notes.txt)"))
                .contains(prefix + "notes.txt");
        assertThat(succeeds("backup verify " + url)).contains("2 backups", "no corruption found");
        restoresAsItIs();
    }

    @Test
    void aCorruptObjectIsNamedAndTheNextBackupDoesNotDependOnIt() {
        createFilled("t", 1, 100);
        succeeds("backup create " + url + " -t t");
        String key = s3.keys(prefix).stream()
                .filter(name -> name.endsWith(".records"))
                .findAny()
                .orElseThrow();
        byte[] bytes = s3.get(key);
        bytes[bytes.length / 2] ^= 1;
        s3.put(key, bytes);

        for (String line : new String[] {"backup verify " + url, "restore " + url + " -t t --as copy"}) {
            var result = shell().runLine(line);
            assertThat(result.err()).contains("'s3://" + BUCKET + "/" + key + "' is corrupt");
            assertThat(result.status()).isEqualTo(3);
        }
        assertThat(target.table("copy")).isEmpty();

        assertThat(shell().runLine("backup create " + url + " -t t").err()).contains(key, "this backup is a full one");
        restoresAsItIs();
    }

    @Test
    void anEncryptedBackupOfSeveralPartsIsRestoredOnlyWithItsKey(@TempDir Path directory) {
        createFilled("t", 1, 1);
        var random = new SplittableRandom(1);
        for (int i = 0; i < 9; i++) {
            var value = new byte[S3Storage.PART_BYTES / 8];
            random.nextBytes(value);
            aitta.client()
                    .table("t")
                    .set(ByteString.copyFromUtf8("large-" + i), ByteString.copyFrom(value))
                    .await();
        }
        Path keys = directory.resolve("backup.key");
        String encrypted = url + " -t t --backup-key-file " + keys;
        succeeds("backup key create " + keys);
        succeeds("backup create " + encrypted);
        succeeds("backup key rotate " + keys);
        put("t", "key-0", "after the rotation");
        assertThat(succeeds("backup create " + encrypted)).contains("1 changes");

        assertThat(s3.keys(prefix))
                .filteredOn(key -> !key.endsWith("/encrypted"))
                .allMatch(key -> new String(s3.get(key), 0, 8).equals("AITTAEN1"));
        assertThat(shell().runLine("restore " + url).err()).contains("is encrypted; give its key file");
        var restored = shell("AITTA_BACKUP_KEY_FILE", keys.toString())
                .runLine("--timeout 60s restore " + url + " -t t --as copy");
        assertThat(restored.status()).as(restored.err()).isZero();
        assertThat(content("copy")).isEqualTo(content("t"));
    }

    @Test
    void aContinuousBackupIsMergedAndResumed() throws IOException {
        createFilled("t", 2, 100);
        var options = new ContinuousBackup.Options(Manifest.Scope.of("t"), Duration.ofSeconds(1), Optional.empty());
        // Each batch is a group.
        var tuning = new ContinuousBackup.Tuning(1 << 20, Duration.ZERO, 1 << 20, Duration.ZERO, 64);
        var events = new ContinuousBackupTest.Events();
        for (int run = 1; run <= 3; run++) {
            put("t", "key-" + run, "before run " + run);
            try (var backups = new BackupRepository(S3Storage.open(url, s3.environment(), System.err::println));
                    var backup = new ContinuousBackup(backups, source, options, events, tuning)) {
                backup.ship();
                backup.merge();
                backup.backUpIfDue();
            }
        }
        assertThat(events.backups).hasSize(1);
        assertThat(s3.keys(prefix + "log/merged/")).hasSize(2);
        assertThat(s3.keys(prefix + "log/tail/")).hasSize(1);
        assertThat(succeeds("backup verify " + url)).contains("no corruption found");
        restoresAsItIs();
    }

    @Test
    void verifyNamesTheLifecycleRuleThatAVersionedBucketNeeds() {
        createFilled("t", 1, 1);
        succeeds("backup create " + url + " -t t");
        assertThat(shell().runLine("backup verify " + url).err()).doesNotContain("versioned");

        s3.createVersionedBucket("versioned");
        succeeds("backup create s3://versioned/shop -t t");
        var result = shell().runLine("backup verify s3://versioned/shop");
        assertThat(result.err()).contains("is versioned", "Add this lifecycle rule", "\"Prefix\":\"shop/\"");
        assertThat(result.status()).isZero();
    }

    @Test
    void aWrongConfigurationIsExplained() {
        String create = "backup create " + url;
        shell("AWS_SECRET_ACCESS_KEY", "wrong").runLine(create).fails(3, "and their permissions\n");
        shell("AWS_ACCESS_KEY_ID", "wrong").runLine(create).fails(3, "and their permissions\n");
        shell("AWS_SECRET_ACCESS_KEY", "")
                .runLine(create)
                .fails(2, "set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY\n");
        shell("AWS_ENDPOINT_URL", "s3.example.com").runLine(create).fails(2, "such as https://s3.example.com\n");
        shell().runLine("backup create s3://missing/x").fails(3, "there is no bucket 'missing'; create it first\n");
        shell().runLine("restore " + url)
                .fails(3, "there is no complete backup in '" + url.replaceFirst("/$", "") + "'\n");
        assertThat(s3.keys(prefix)).isEmpty();
    }

    @Test
    void aPrivateCaIsTrustedOnlyIfItIsNamed() {
        String create = "backup create " + url + " -t default";
        var untrusting = shell("AWS_ENDPOINT_URL", s3.httpsEndpoint()).runLine(create);
        untrusting.fails(3, "set AWS_CA_BUNDLE to its PEM file\n");
        assertThat(untrusting.err()).doesNotContain("retrying");
        var trusting = shell(
                "AWS_ENDPOINT_URL",
                s3.httpsEndpoint(),
                "AWS_CA_BUNDLE",
                s3.authority().toString());
        var result = trusting.runLine(create);
        assertThat(result.out()).as(result.err()).startsWith("backup 1 of 1 table");
    }

    /** Makes a backup, and exits without any cleanup when one part of a multipart upload has been sent. */
    static final class KilledMidway {
        public static void main(String[] arguments) throws IOException {
            var client = AittaClient.builder()
                    .endpoints(arguments[0])
                    .deadline(Duration.ofSeconds(60))
                    .build();
            new BackupCreator(
                            new BackupRepository(S3Storage.open(arguments[1], System.getenv(), System.err::println)),
                            BackupSource.of(client, Duration.ofSeconds(60)),
                            Manifest.Scope.of("t"),
                            now -> {
                                if (now.bytes() > S3Storage.PART_BYTES + 100) {
                                    Runtime.getRuntime().halt(KILLED);
                                }
                            },
                            System.err::println)
                    .run();
        }
    }

    @Test
    void theLeftoversOfAKilledRunAreIgnoredAndThenRemoved() throws Exception {
        var table = createTable("t", 1).withDeadline(TIMEOUT);
        succeeds("backup create " + url + " -t t");
        var random = new SplittableRandom(1);
        var value = new byte[1 << 20];
        for (int i = 0; i < 12; i++) {
            random.nextBytes(value);
            table.set(ByteString.copyFromUtf8("key-" + i), ByteString.copyFrom(value))
                    .await();
        }
        var killed = ChildJvm.of(KilledMidway.class, endpoints(), url).redirectErrorStream(true);
        killed.environment().keySet().removeIf(name -> name.startsWith("AWS_"));
        killed.environment().putAll(s3.environment());
        var process = killed.start();
        String output = new String(process.getInputStream().readAllBytes());
        assertThat(process.waitFor()).as(output).isEqualTo(KILLED);
        assertThat(s3.openUploads()).isOne();
        var left = s3.keys(prefix + "000002");
        assertThat(left).isNotEmpty();
        assertThat(succeeds("-o json backup verify " + url)).contains("\"backups\":1", "\"interrupted\":true");

        assertThat(succeeds("backup create " + url + " -t t")).startsWith("backup 2 ");

        assertThat(s3.openUploads()).isZero();
        assertThat(s3.keys(prefix)).doesNotContainAnyElementsOf(left);
        restoresAsItIs();
    }

    @Test
    void theFirstOfTwoConcurrentRunsToCompleteWins() throws IOException {
        createFilled("t", 1, 100);
        succeeds("backup create " + url + " -t t --keep 1");
        var isDue = new AtomicBoolean(true);
        source.fault = (partition, number) -> {
            if (number == 1 && isDue.getAndSet(false)) {
                put("t", "key-1", "only in the faster one");
                succeeds("backup create " + url + " -t t --keep 1");
                // This frees the number that the slower one has taken.
                succeeds("backup create " + url + " -t t --keep 1");
            }
        };
        try (var backups = new BackupRepository(S3Storage.open(url, s3.environment(), System.err::println))) {
            var slower = new BackupCreator(backups, source, Manifest.Scope.of("t"), now -> {}, warning -> {});
            assertThatThrownBy(slower::run).hasMessageContaining("at the same time, and completed first");
        }
        assertThat(succeeds("backup verify " + url)).contains("1 backup,", "no corruption found");
        restoresAsItIs();
        succeeds("backup create " + url + " -t t");
        assertThat(s3.keys(prefix + "000002")).isEmpty();
    }

    @Test
    void aServerWithoutConditionalWritesGetsAnExistenceCheckFirst() throws IOException {
        var exists = new AtomicBoolean();
        var server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        server.createContext("/", exchange -> {
            exchange.getRequestBody().readAllBytes();
            boolean isConditional = exchange.getRequestHeaders().containsKey("If-None-Match");
            exists.compareAndSet(false, exchange.getRequestMethod().equals("PUT") && !isConditional);
            exchange.getResponseHeaders().add("Connection", "close");
            byte[] body = "<Error><Code>NoSuchKey</Code></Error>".getBytes(UTF_8);
            exchange.getResponseHeaders().add("ETag", "1");
            exchange.sendResponseHeaders(isConditional ? 501 : exists.get() ? 200 : 404, body.length);
            exchange.getResponseBody().write(exists.get() ? new byte[body.length] : body);
            exchange.close();
        });
        server.start();
        var environment = new HashMap<>(s3.environment());
        environment.put(
                "AWS_ENDPOINT_URL", "http://127.0.0.1:" + server.getAddress().getPort());
        try (var storage = S3Storage.open(url, environment, System.err::println)) {
            assertThat(ChecksummedJson.create(storage, "file", "first")).isTrue();
            assertThat(exists).isTrue();
            assertThat(ChecksummedJson.create(storage, "file", "second")).isFalse();
        } finally {
            server.stop(0);
        }
    }

    /** This decides between two runs that complete in the same instant. */
    @ParameterizedTest
    @ValueSource(ints = {0, 100, S3Storage.PART_BYTES, S3Storage.PART_BYTES + 1, 4 * S3Storage.PART_BYTES + 1})
    void aFileIsReadAsItWasWrittenAndNeverReplaced(int size) throws IOException {
        var bytes = new byte[size];
        new SplittableRandom(size).nextBytes(bytes);
        String name = "file-" + size;
        try (var storage = S3Storage.open(url, s3.environment(), System.err::println)) {
            try (var first = storage.create(name);
                    var second = storage.create(name)) {
                second.write(new byte[size + 1]);
                first.write(bytes);
                assertThat(storage.exists(name)).isFalse();
                assertThat(first.commit()).isTrue();
                assertThat(second.commit()).isFalse();
            }
            assertThat(ByteString.readFrom(storage.read(name))).isEqualTo(ByteString.copyFrom(bytes));
        }
        assertThat(s3.openUploads()).isZero();
    }
}
