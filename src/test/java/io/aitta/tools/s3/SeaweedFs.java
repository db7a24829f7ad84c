package io.aitta.tools.s3;

import io.aitta.Await;
import io.aitta.Prerequisites;
import io.aitta.Programs;
import io.aitta.platform.security.TestCa;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ThreadLocalRandom;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import software.amazon.awssdk.core.exception.SdkException;
import software.amazon.awssdk.core.sync.RequestBody;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.s3.model.S3Object;

/** A real S3 server on loopback, with authentication, one bucket, and a second port with TLS from a private CA. */
public final class SeaweedFs implements AutoCloseable {
    public static final String BUCKET = "backups";

    private static final String IDENTITIES = """
            {"identities": [{"name": "test", "actions": ["Admin", "Read", "Write", "List"],
                             "credentials": [{"accessKey": "test-key", "secretKey": "test-secret"}]}]}
            """;

    private final Map<String, Integer> ports = freePorts(
            "master.port",
            "master.port.grpc",
            "volume.port",
            "volume.port.grpc",
            "filer.port",
            "filer.port.grpc",
            "s3.port",
            "s3.port.grpc",
            "s3.port.https");
    private final Path log;
    private final ProcessBuilder server;
    private final TestCa ca;
    private final S3Client client;
    private Process process;

    public SeaweedFs(Path dir) throws IOException {
        var weed = Optional.ofNullable(System.getenv("AITTA_TEST_WEED"))
                .map(Path::of)
                .filter(Files::isExecutable)
                .or(() -> Programs.find("weed"));
        Prerequisites.require(
                weed.isPresent(), "SeaweedFS (conda-forge: seaweedfs), on the PATH or as AITTA_TEST_WEED");
        ca = new TestCa(Files.createDirectory(dir.resolve("ca")), "s3=127.0.0.1");
        log = dir.resolve("log");
        var command = new ArrayList<>(List.of(
                weed.get().toString(),
                "server",
                "-s3",
                "-dir=" + Files.createDirectory(dir.resolve("data")),
                "-ip=127.0.0.1",
                "-ip.bind=127.0.0.1",
                "-master.peers=none",
                "-master.telemetry=false",
                "-master.volumeSizeLimitMB=64",
                "-volume.max=32",
                "-volume.minFreeSpace=0",
                "-s3.port.iceberg=0",
                "-s3.config=" + Files.writeString(dir.resolve("identities.json"), IDENTITIES),
                "-s3.cert.file=" + ca.certificate("s3"),
                "-s3.key.file=" + ca.key("s3")));
        ports.forEach((option, port) -> command.add("-" + option + "=" + port));
        client = new S3Clients(environment(), warning -> {}, Retries.Clock.SYSTEM, S3Clients.READ_TIMEOUT).create();
        server = new ProcessBuilder(command)
                .directory(dir.toFile())
                .redirectErrorStream(true)
                .redirectOutput(log.toFile());
        start();
    }

    /** Starts the server again after {@link #stop}, with its data and its ports. */
    public void start() throws IOException {
        process = server.start();
    }

    /** Shuts the server down in order, and waits for its exit. */
    public void stop() {
        process.destroy();
        process.onExit().join();
    }

    /** Below the ports of test nodes and of outgoing connections, which could take one before the server does. */
    private static Map<String, Integer> freePorts(String... names) {
        var free = ThreadLocalRandom.current()
                .ints(2_000, 5_000)
                .distinct()
                .filter(SeaweedFs::isFree)
                .iterator();
        return Stream.of(names).collect(Collectors.toMap(name -> name, name -> free.next()));
    }

    @SuppressWarnings("try")
    private static boolean isFree(int port) {
        try (var socket = new ServerSocket(port, 1, InetAddress.getLoopbackAddress())) {
            return true;
        } catch (IOException taken) {
            return false;
        }
    }

    public void awaitReady() throws IOException {
        if (!Await.isSo(Duration.ofMinutes(2), () -> !process.isAlive() || acceptsWrites()) || !process.isAlive()) {
            throw new AssertionError("SeaweedFS did not start:\n" + Files.readString(log));
        }
    }

    private boolean acceptsWrites() {
        try {
            if (client.listBuckets().buckets().isEmpty()) {
                client.createBucket(create -> create.bucket(BUCKET));
            }
            put("ready", new byte[1 << 16]);
            return true;
        } catch (SdkException notYet) {
            return false;
        }
    }

    public Map<String, String> environment() {
        return Map.of(
                "AWS_ENDPOINT_URL", "http://127.0.0.1:" + ports.get("s3.port"),
                "AWS_ACCESS_KEY_ID", "test-key",
                "AWS_SECRET_ACCESS_KEY", "test-secret");
    }

    public String httpsEndpoint() {
        return "https://127.0.0.1:" + ports.get("s3.port.https");
    }

    public Path authority() {
        return ca.authority();
    }

    public void createVersionedBucket(String newBucket) {
        client.createBucket(create -> create.bucket(newBucket));
        client.putBucketVersioning(put -> put.bucket(newBucket).versioningConfiguration(all -> all.status("Enabled")));
    }

    public List<String> keys(String prefix) {
        return client.listObjectsV2Paginator(list -> list.bucket(BUCKET).prefix(prefix)).contents().stream()
                .map(S3Object::key)
                .toList();
    }

    public int openUploads() {
        return client.listMultipartUploads(list -> list.bucket(BUCKET))
                .uploads()
                .size();
    }

    public byte[] get(String key) {
        return client.getObjectAsBytes(get -> get.bucket(BUCKET).key(key)).asByteArray();
    }

    public void put(String key, byte[] bytes) {
        client.putObject(put -> put.bucket(BUCKET).key(key), RequestBody.fromBytes(bytes));
    }

    @Override
    public void close() throws IOException {
        process.destroyForcibly().onExit().join();
        client.close();
        // It puts a Unix socket for each port there.
        for (int port : ports.values()) {
            try (var sockets = Files.newDirectoryStream(Path.of("/tmp"), "seaweedfs-*-" + port + ".sock")) {
                for (Path socket : sockets) {
                    Files.delete(socket);
                }
            }
        }
    }
}
