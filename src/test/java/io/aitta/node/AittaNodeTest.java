package io.aitta.node;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.contentOf;

import io.aitta.Await;
import io.aitta.Exposed;
import io.aitta.client.AittaClient;
import io.aitta.platform.config.Directories;
import io.aitta.platform.config.ResourceUnavailableException;
import io.aitta.platform.security.Tokens;
import io.aitta.proto.v1.ListNodesRequest;
import io.aitta.proto.v1.RemoveNodeRequest;
import java.io.IOException;
import java.net.BindException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

/** Nodes in the test's own JVM. After each test, none of their threads may be left. */
@Timeout(180)
@Tag("slow")
class AittaNodeTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    /** The JVM starts these on first use, and keeps them for everybody. */
    private static final String THREADS_OF_THE_JVM = "CompletableFutureDelayScheduler|ForkJoinPool.commonPool.*";

    /** A thread belongs to the group of the thread that created it, so this group collects all threads of the nodes. */
    private final ThreadGroup threads = new ThreadGroup("nodes");

    @TempDir
    Path dir;

    @AfterEach
    void noThreadIsLeft() throws InterruptedException {
        for (Thread thread : threadsOfNodes()) {
            thread.join(10_000);
            assertThat(thread.isAlive()).as("%s is left", thread).isFalse();
        }
    }

    @Test
    void aNodeKeepsItsDataAndPortsAcrossARestartAndItsDataAcrossAClose() throws Exception {
        var builder = AittaNode.builder().dataDir(Exposed.expose(dir));
        int redisPort;
        try (var node = start(builder).awaitReady(TIMEOUT);
                var client = clientOf(node)) {
            assertThat(threadsOfNodes()).hasSizeGreaterThan(10);
            redisPort = node.redisAddress().getPort();
            client.table("default").set("greeting", "hello").await();
            assertThatThrownBy(() -> start(builder)).hasMessageContaining("is in use by this process");

            var before = node.current();
            before.restart("the test wants it");
            before.awaitEnd();
            node.awaitReady(TIMEOUT);
            assertThat(node.current()).isNotSameAs(before);
            assertThat(node.current().ports()).isEqualTo(before.ports());
            assertThat(greeting(client)).isEqualTo("hello");
            client.table("default")
                    .execute("FT.CREATE", "people", "SCHEMA", "name", "TAG")
                    .await();
            client.table("default").execute("HSET", "person", "name", "Ada").await();
            Await.until("the index has files", () -> Files.exists(dir.resolve("search")));
        }
        assertThatOtherUsersCanReadNoData();
        // As an earlier release, or Kubernetes' fsGroup, leaves it.
        Exposed.expose(dir);
        try (var node = start(builder.set("aitta.redis.port", redisPort)).awaitReady(TIMEOUT);
                var client = clientOf(node)) {
            assertThat(greeting(client)).isEqualTo("hello");
        }
        assertThatOtherUsersCanReadNoData();
    }

    private void assertThatOtherUsersCanReadNoData() throws IOException {
        assertThat(Exposed.filesIn(dir))
                .map(file -> dir.relativize(file).toString())
                .isSubsetOf("lock", "node.json", "cluster-version", "fsync-probe");
    }

    /** A bind without {@code SO_REUSEADDR} succeeds for exactly the ports that the kernel would hand out as free. */
    @Test
    @EnabledOnOs(OS.LINUX)
    void noOtherProgramGetsTheFreePortsOfANodeThatRestarts() throws Exception {
        try (var node = start(AittaNode.builder()).awaitReady(TIMEOUT)) {
            var before = node.current();
            before.restart("the test wants it");
            before.awaitEnd();
            for (Object port : before.ports().asSettings().values()) {
                try (var other = new Socket()) {
                    var address = new InetSocketAddress("127.0.0.1", Integer.parseInt(port.toString()));
                    assertThatThrownBy(() -> other.bind(address)).isInstanceOf(BindException.class);
                }
            }
            assertThat(node.awaitReady(TIMEOUT).current().ports()).isEqualTo(before.ports());
        }
    }

    @Test
    void nodesOfOneJvmFormAClusterAndLeaveNoTemporaryFiles() throws Exception {
        List<Path> directories;
        try (var first = start(AittaNode.builder());
                var second =
                        start(AittaNode.builder().seeds(first.clusterAddress())).awaitReady(TIMEOUT);
                var client = clientOf(second)) {
            client.table("default").set("greeting", "hello").await();
            assertThat(client.admin()
                            .listNodes(ListNodesRequest.getDefaultInstance())
                            .getNodesCount())
                    .isEqualTo(2);
            directories = List.of(first.dataDir(), second.dataDir());
            assertThat(directories).allMatch(Files::isDirectory);
        }
        assertThat(directories).noneMatch(Files::exists);
    }

    @Test
    void aRemovedNodeExitsUnlessItMayRejoinAsANewOne() throws Exception {
        try (var first = start(AittaNode.builder().set("aitta.meta.replicas", 1).set("aitta.table.default-replicas", 1))
                        .awaitReady(TIMEOUT);
                var client = clientOf(first)) {
            client.table("default").set("greeting", "hello").await();
            var second = AittaNode.builder()
                    .dataDir(dir)
                    .set("aitta.node.id", "second")
                    .set("aitta.node.weight", 0)
                    .seeds(first.clusterAddress());
            start(second).awaitReady(TIMEOUT).close();
            client.admin()
                    .removeNode(RemoveNodeRequest.newBuilder().setNode("second").build());
            String identity = identity();

            assertThatThrownBy(start(second)::awaitStop).hasMessageContaining("was removed from the cluster");
            assertThat(identity()).isEqualTo(identity);

            try (var again = start(second.set("aitta.node.rejoin-if-removed", "on"))) {
                Await.until("it has a new identity", TIMEOUT, () -> !identity().equals(identity));
                try (var through = clientOf(again.awaitReady(TIMEOUT))) {
                    assertThat(greeting(through)).isEqualTo("hello");
                }
            }
            assertThat(dir.resolve("store")).isDirectoryRecursivelyContaining("glob:**/discarded-*/CURRENT");
        }
    }

    @Test
    void aJournalSurvivesAStartWithoutItsDataDirectory() throws Exception {
        var builder = AittaNode.builder()
                .set("aitta.node.id", "alone")
                .set("aitta.journal.dir", dir.resolve("journal").toString());
        try (var node = start(builder.dataDir(dir.resolve("volume"))).awaitReady(TIMEOUT);
                var client = clientOf(node)) {
            client.table("default").set("greeting", "hello").await();
        }
        // The second time, the empty directory has stored a new cluster.
        for (int attempt = 0; attempt < 2; attempt++) {
            var unmounted = start(builder.dataDir(dir.resolve("mount point")));
            assertThatThrownBy(() -> unmounted.awaitReady(TIMEOUT).close())
                    .hasMessageContaining("If its volume is not mounted");
        }
        try (var node = start(builder.dataDir(dir.resolve("volume"))).awaitReady(TIMEOUT);
                var client = clientOf(node)) {
            assertThat(greeting(client)).isEqualTo("hello");
        }
    }

    @Test
    void aRejectedForceNewClusterIsNotRepeatedAtTheNextStart() throws Exception {
        var builder = AittaNode.builder().dataDir(dir);
        var first = start(builder).awaitReady(TIMEOUT);
        try (first;
                var second =
                        start(AittaNode.builder().set("aitta.node.id", "second").seeds(first.clusterAddress()))) {
            second.awaitReady(TIMEOUT);
            first.close();

            var forced = start(builder.seeds(second.clusterAddress()).set("aitta.node.force-new-cluster", "on"));
            assertThatThrownBy(() -> forced.awaitReady(TIMEOUT).close())
                    .hasMessageContaining("is running with its data");
        }
        assertThat(dir.resolve("force-new-cluster.used"))
                .as("the marker that disables the option")
                .exists();
    }

    /** The ports are opened one after the other, so these starts fail at different stages. */
    @Test
    void aStartThatFailsNamesTheTakenPortAndReleasesEverything() throws Exception {
        try (var taken = new ServerSocket(0, 1, InetAddress.getByName("127.0.0.1"))) {
            for (String key : Ports.FREE.asSettings().keySet()) {
                String option =
                        "--" + key.replaceFirst("aitta\\.(node\\.)?", "").replace('.', '-');
                assertThatThrownBy(() -> start(AittaNode.builder().dataDir(dir).set(key, taken.getLocalPort())))
                        .isInstanceOf(ResourceUnavailableException.class)
                        .hasMessage("cannot listen on 127.0.0.1:" + taken.getLocalPort()
                                + ": another process has this port; stop that process, or choose another port with "
                                + option);
            }
        }
    }

    @Test
    void aNodeThatCannotBecomeReadyReportsTheReasonAndIsClosed() throws Exception {
        var node = start(AittaNode.builder().seeds("127.0.0.1:1"));
        assertThatThrownBy(() -> node.awaitReady(Duration.ofMillis(100)))
                .hasMessageContainingAll("not ready after 100 ms", "has not joined the cluster");
        assertThat(node.dataDir()).doesNotExist();
    }

    @Test
    void aRestartThatFailsStopsTheNodeWithItsCause() throws Exception {
        var tokens = Files.writeString(dir.resolve("tokens"), "ops " + Tokens.hashed(Tokens.create()) + " admin\n");
        var node = start(AittaNode.builder().set("aitta.security.token-file", tokens))
                .awaitReady(TIMEOUT);
        Files.delete(tokens);
        node.current().restart("the test wants it");
        assertThatThrownBy(node::awaitStop).hasMessageContaining(tokens.toString());
        assertThat(node.readinessProblem().orElseThrow()).contains("has stopped", tokens.toString());
        assertThatThrownBy(node::close).hasMessageContaining(tokens.toString());
    }

    @Test
    void aCheckedExceptionFromPekkoFailsTheStartAndReleasesEverything() {
        var builder = AittaNode.builder().dataDir(dir).set("pekko.actor.provider", "no.such.Provider");
        assertThatThrownBy(() -> start(builder))
                .isInstanceOf(IllegalStateException.class)
                .hasCauseInstanceOf(ClassNotFoundException.class);
    }

    /** Actors hand these writes to the blocking dispatcher, whose queue outlives the actor system. */
    @Test
    void aWriteThatWasQueuedBeforeTheStopDoesNotReachTheDataDirectory() throws Exception {
        var node = start(AittaNode.builder().dataDir(dir)).awaitReady(TIMEOUT);
        var link = node.current().link();
        node.abort();
        var cluster = link.file().knownCluster().orElseThrow();
        Directories.delete(dir);
        Files.createDirectory(dir);

        assertThatThrownBy(() -> link.file().cacheTopology(link.view().current()))
                .hasMessageContaining("the node has stopped");
        assertThatThrownBy(() -> link.file().remember(cluster)).hasMessageContaining("the node has stopped");
        assertThat(dir).isEmptyDirectory();
    }

    @Test
    void aMisspeltSettingIsRejected() {
        assertThatThrownBy(() -> start(AittaNode.builder().set("aitta.grpc.prot", 1)))
                .hasMessage("unknown key aitta.grpc.prot in the node's settings; did you mean aitta.grpc.port?");
    }

    private String identity() {
        return contentOf(dir.resolve("node.json").toFile());
    }

    private AittaNode start(AittaNode.Builder builder) throws Exception {
        var start = new FutureTask<>((Callable<AittaNode>) builder::start);
        new Thread(threads, start).start();
        try {
            return start.get();
        } catch (ExecutionException wrapped) {
            throw wrapped.getCause() instanceof Exception cause ? cause : wrapped;
        }
    }

    private List<Thread> threadsOfNodes() {
        var all = new Thread[1_000];
        return Arrays.stream(all, 0, threads.enumerate(all))
                .filter(thread -> !thread.getName().matches(THREADS_OF_THE_JVM))
                .toList();
    }

    private static AittaClient clientOf(AittaNode node) {
        return AittaClient.builder()
                .endpoints(node.endpoint())
                .deadline(TIMEOUT)
                .build();
    }

    private static String greeting(AittaClient client) {
        return client.table("default").get("greeting").await().orElseThrow().utf8();
    }
}
