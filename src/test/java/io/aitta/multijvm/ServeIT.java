package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.tools.cli.Aitta;
import java.io.IOException;
import java.net.Socket;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** How a node's process starts, and its exit status if it cannot. The fast tier has more of the messages. */
@Timeout(360)
class ServeIT {
    private static final Duration CLIENT_LIMIT = Duration.ofSeconds(30);

    @RegisterExtension
    final Stage stage = new Stage();

    @TempDir
    Path dir;

    // ---- it does not start ---------------------------------------------------------------------------------------

    @Test
    void aDirectoryInUseIsRejectedWithTheProcessThatHoldsIt() {
        var cluster = stage.shared(Cluster.Plan.of(3));
        var node = cluster.node(1);
        var second = serve("--data-dir", node.dataDir().toString());
        assertThat(second.err())
                .contains(
                        "data directory " + node.dataDir() + " is in use by process "
                                + ProcessHandle.current().pid(),
                        "--data-dir");
        assertThat(second.status()).isEqualTo(3);
        assertThat(node.isReady()).isTrue();
    }

    @Test
    void aHostThatCannotBeFoundIsNamed() {
        var result = serve("--host", "nosuch.invalid", "--insecure");
        assertThat(result.err())
                .isEqualTo("aitta: this machine cannot find the address of nosuch.invalid; correct --host, or the name"
                        + " service (DNS, /etc/hosts)\n");
        assertThat(result.status()).isEqualTo(3);
    }

    @Test
    void anUnprotectedNodeDoesNotListenOnAllAddresses() {
        var result = serve("--host", "127.0.0.1", "--bind", "0.0.0.0");
        assertThat(result.err()).contains("would listen on 0.0.0.0", "--insecure");
        assertThat(result.status()).isEqualTo(2);
    }

    /** An uncaught error of the JVM kills only one thread. The other threads would keep the process alive. */
    @Test
    void theProcessExitsOnAnyStartupFailure() throws IOException {
        var broken = Files.createDirectories(dir.resolve("broken/org/rocksdb"));
        Files.writeString(broken.resolve("Options.class"), "no class");
        var words = new ArrayList<>(List.of(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-cp",
                dir.resolve("broken") + ":" + NodeClasses.classPath(),
                Aitta.class.getName()));
        words.addAll(serveWords());
        try (var program = Program.of(dir, words, Map.of())) {
            var result = program.result();
            assertThat(result.err()).contains("aitta: the node cannot run: java.lang.ClassFormatError");
            assertThat(result.status()).isEqualTo(3);
        }
    }

    @Test
    void aNodeNeedsNeitherATemporaryDirectoryNorAMachineThatKnowsItsOwnName() throws IOException {
        var cluster = stage.cluster(Cluster.Plan.of(1));
        var node = cluster.node(1);
        var hosts = Files.writeString(dir.resolve("hosts"), "127.0.0.1 localhost\n");
        var jvm = new ArrayList<>(Cluster.jvmOptions("256m"));
        jvm.addAll(NodeClasses.options());
        jvm.addAll(List.of("-Djdk.net.hosts.file=" + hosts, "-Djava.io.tmpdir=" + dir.resolve("none")));
        node.begin(Optional.of(jvm), List.of(node.clusterAddress()), List.of());
        cluster.awaitReady(List.of(node));
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "-D aitta.journal.backend=mysql | aitta.journal.backend = mysql (the command line): must be segments, h2 or postgres",
                "-D aitta.store.block-cache=much | aitta.store.block-cache = much (the command line): must be a size",
            })
    void aWrongSettingIsNamed(String words, String sentence) {
        var result = serve(words.split(" "));
        assertThat(result.err()).contains(sentence);
        assertThat(result.err().lines()).hasSize(1);
        assertThat(result.status()).isEqualTo(2);
    }

    @Test
    void corruptFilesAreNamedAndTheNodeServesAgainOnceTheyAreRestored() throws IOException {
        var cluster = stage.cluster(Cluster.Plan.of(1)).start();
        var node = cluster.node(1);
        cluster.client(CLIENT_LIMIT)
                .table("default")
                .set(Load.bytes("a"), Load.bytes("b"))
                .await();
        cluster.stop(node);
        var journal = node.dataDir().resolve("journal").resolve("journal.mv.db");
        corrupt(journal, node, "the journal file " + journal + " is corrupt");
        var binlog = node.dataDir().resolve("journal").resolve("segments");
        var segment = only(binlog, ".seg");
        // The second half of a segment may be preallocated space, which holds nothing.
        corrupt(segment, 100, node, "the binlog in " + binlog + " is corrupt", segment.toString());
        corrupt(binlog.resolveSibling("segments.manifest"), node, "the binlog in " + binlog + " is corrupt");
        var store = node.dataDir().resolve("store");
        var table = only(store, ".sst");
        corrupt(table, node, "the store in " + store, table.getFileName().toString());
        var manifest = only(store, "MANIFEST-");
        corrupt(manifest, node, "the store in " + store, manifest.getFileName().toString());
        missing(node.dataDir().resolve("journal"), node, "the binlogs of this node are missing");
        emptied(node.dataDir().resolve("journal"), node, "the binlogs of this node are missing");
        missing(
                node.dataDir().resolve("node.json"),
                node,
                "its identity, " + node.dataDir().resolve("node.json"));
        cluster.restart(node);
        var read = cluster.client(CLIENT_LIMIT)
                .table("default")
                .get(Load.bytes("a"))
                .await();
        assertThat(read.orElseThrow().utf8()).isEqualTo("b");
    }

    /** Cuts off half of a file, checks that the node fails to start, and restores the file. */
    private void corrupt(Path file, ClusterNode node, String... sentence) throws IOException {
        corrupt(file, Files.size(file) / 2, node, sentence);
    }

    private void corrupt(Path file, long bytesLeft, ClusterNode node, String... sentence) throws IOException {
        var whole = Files.readAllBytes(file);
        try (var channel = FileChannel.open(file, StandardOpenOption.WRITE)) {
            channel.truncate(bytesLeft);
        }
        rejected(node, sentence);
        Files.write(file, whole);
    }

    /** Moves a file or directory away, checks that the node fails to start, and moves it back. */
    private void missing(Path path, ClusterNode node, String sentence) throws IOException {
        var elsewhere = Files.move(path, dir.resolve("elsewhere"));
        rejected(node, sentence);
        Files.move(elsewhere, path);
    }

    /** The same with an empty directory in its place, as when its disk is not mounted. */
    private void emptied(Path directory, ClusterNode node, String sentence) throws IOException {
        var elsewhere = Files.move(directory, dir.resolve("elsewhere"));
        Files.createDirectory(directory);
        rejected(node, sentence);
        Files.delete(directory);
        Files.move(elsewhere, directory);
    }

    private void rejected(ClusterNode node, String... sentence) {
        int loggedBefore = node.log().length();
        node.start();
        assertThat(node.awaitExit()).isEqualTo(3);
        String log = node.log();
        assertThat(log.substring(log.indexOf("aitta: ", loggedBefore))).contains(sentence);
    }

    private static Path only(Path directory, String part) throws IOException {
        try (var files = Files.list(directory)) {
            return files.filter(file -> file.getFileName().toString().contains(part))
                    .max(Comparator.naturalOrder())
                    .orElseThrow();
        }
    }

    // ---- it runs -------------------------------------------------------------------------------------------------

    /** The command is in the position of one behind a forwarded port: it cannot reach the advertised address. */
    @Test
    void aNodeListensOnItsBindAddressAndExitsWithZeroAfterSigterm() throws IOException {
        try (var node = Program.aitta(dir, serveWords("--host", "127.0.0.2", "--bind", "127.0.0.1"))) {
            Await.until(
                    () -> "the node is open: " + node.errors(),
                    Duration.ofMinutes(2),
                    () -> node.output().contains("it listens on 127.0.0.1"));
            var ports = Pattern.compile("127\\.0\\.0\\.2:(\\d+)")
                    .matcher(node.output()
                            .lines()
                            .filter(line -> line.contains("is open"))
                            .findFirst()
                            .orElseThrow())
                    .results()
                    .map(found -> Integer.parseInt(found.group(1)))
                    .toList();
            assertThat(ports).as("gRPC, cluster, HTTP and Redis").hasSize(4);
            for (int port : ports) {
                new Socket("127.0.0.1", port).close();
            }
            var set = Program.run(dir, "--endpoints", "127.0.0.1:" + ports.get(0), "--timeout", "1m", "set", "a", "b");
            assertThat(set.out()).as(set.err()).isEqualTo("OK\n");
            node.terminate();
            assertThat(node.result().status()).isZero();
        }
    }

    // ---- it may not belong to the cluster ------------------------------------------------------------------------

    @Test
    void aSecondProcessWithARunningNodesIdIsRejectedAndTheFirstKeepsServing() {
        var cluster = stage.shared(Cluster.Plan.of(3));
        var node = cluster.node(1);
        try (var client = SteadyClient.on(cluster, stage.ownTable(), CLIENT_LIMIT)) {
            var second = serve(
                    "--node-id",
                    node.id,
                    "--data-dir",
                    dir.resolve("other").toString(),
                    "--seeds",
                    node.clusterAddress());
            assertThat(second.err()).contains("node " + node.id + " is already running at " + node.clusterAddress());
            assertThat(second.status()).isEqualTo(3);
            client.awaitProgress(1);
            assertThat(client.failures()).isEmpty();
        }
        assertThat(node.isAlive()).isTrue();
        assertThat(node.isReady()).isTrue();
        assertThat(cluster.topology().getNodesCount()).isEqualTo(3);
    }

    // ---- helpers -------------------------------------------------------------------------------------------------

    private Program.Result serve(String... words) {
        return Program.run(dir, serveWords(words).toArray(String[]::new));
    }

    /** Arguments to start a node. It has free ports and, by default, a data directory of this test. */
    private List<String> serveWords(String... words) {
        var all = new ArrayList<>(List.of("serve"));
        var said = List.of(words);
        for (var flag : List.of("--grpc-port", "--cluster-port", "--replication-port", "--http-port", "--redis-port")) {
            all.addAll(List.of(flag, "0"));
        }
        if (!said.contains("--data-dir")) {
            all.addAll(List.of("--data-dir", dir.resolve("data").toString()));
        }
        all.addAll(said);
        return all;
    }
}
