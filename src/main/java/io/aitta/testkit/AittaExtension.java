package io.aitta.testkit;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.client.AittaClient;
import io.aitta.client.AittaException;
import io.aitta.client.AittaTable;
import io.aitta.client.Endpoint;
import io.aitta.common.KeyHash;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.DescribePartitionRequest;
import io.aitta.proto.v1.DescribeTableRequest;
import io.aitta.proto.v1.DropTableRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.Role;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ExtensionContext.Namespace;
import org.junit.jupiter.api.extension.TestExecutionExceptionHandler;
import org.opentest4j.TestAbortedException;

/**
 * An extension for JUnit 5 and 6 that gives tests a real Aitta: one node, or a cluster whose nodes the test can kill, restart and
 * cut off. The nodes run in the test's JVM or in JVMs of their own, listen on free loopback ports, and keep their data in
 * a temporary directory.
 *
 * <pre>{@code
 * @RegisterExtension
 * static final AittaExtension aitta = AittaExtension.inProcessCluster(3);
 *
 * @Test
 * void survivesACrash() {
 *     var table = aitta.createTable();
 *     table.set("greeting", "hello").await();
 *     aitta.primaryOf(table.name(), "greeting").kill();
 *     assertEquals("hello", table.get("greeting").await().orElseThrow().utf8());
 * }
 * }</pre>
 *
 * <p>In a static field, the nodes live as long as the test class; in an instance field, as long as the test instance;
 * with {@link #shared()}, until the JVM exits. Every test starts with all nodes running and ready, whatever the
 * previous test did to them. Thread-safe: tests may run in parallel if they use their own tables and leave the nodes
 * alone.
 */
public final class AittaExtension
        implements BeforeAllCallback, BeforeEachCallback, AfterEachCallback, TestExecutionExceptionHandler {
    private static final Namespace NAMESPACE = Namespace.create(AittaExtension.class);
    /**
     * The deadline of the test kit's clients. It is longer than a client's default, because the first requests to a
     * cold JVM on a busy machine take seconds.
     */
    private static final Duration DEADLINE = Duration.ofSeconds(30);

    private static final long POLL_NANOS = Duration.ofMillis(50).toNanos();
    private static final AtomicInteger TABLES = new AtomicInteger();

    @GuardedBy("AittaExtension.class")
    private static final Map<Deployment.Spec, Deployment> SHARED = new HashMap<>();

    private final Deployment.Spec spec;
    private final UnaryOperator<AittaClient.Builder> clientSettings;
    private final boolean isShared;
    /** The test that runs on this thread. */
    @SuppressWarnings("ThreadLocalUsage") // each extension tracks its own tests
    private final ThreadLocal<ExtensionContext> test = new ThreadLocal<>();
    /**
     * The number of test classes and tests that are using the nodes. Several classes may inherit one field and run in
     * parallel.
     */
    @GuardedBy("this")
    private int users;
    /** The running nodes and their client; null while no test or test class uses them. */
    private volatile @Nullable Running running;

    /** @param cleanups the actions to run when the last test or test class has finished, the newest first */
    private record Running(Deployment nodes, AittaClient client, Deque<Runnable> cleanups) {}

    /**
     * An action that JUnit runs when it closes a test's store, in reverse order of registration. JUnit before 5.13
     * closes only entries that implement {@code CloseableResource}.
     */
    private record Cleanup(Runnable action) implements ExtensionContext.Store.CloseableResource, AutoCloseable {
        @Override
        public void close() {
            action.run();
        }
    }

    private AittaExtension(Deployment.Spec spec, UnaryOperator<AittaClient.Builder> clientSettings, boolean isShared) {
        this.spec = spec;
        this.clientSettings = clientSettings;
        this.isShared = isShared;
    }

    // ---- configuration: each method returns a new extension -----------------------------------------------------

    /** One node in the test's JVM. The first node in a JVM takes some seconds to start. */
    public static AittaExtension inProcess() {
        return new AittaExtension(
                new Deployment.Spec(0, Map.of(), Optional.empty(), false), UnaryOperator.identity(), false);
    }

    /**
     * A cluster in the test's JVM, with nodes named n1, n2, and so on. They share the JVM's heap, and their gRPC ports must
     * not use TLS.
     *
     * @param nodes at least 1; three survive the loss of one
     */
    public static AittaExtension inProcessCluster(int nodes) {
        return cluster(nodes, Optional.empty());
    }

    /**
     * Like {@link #inProcessCluster}, but each node has a JVM of its own. That takes several times the CPU time, and is
     * needed to {@linkplain TestNode#pause() pause} a node or to limit its heap. If the test also depends on
     * {@code io.aitta:aitta} with the classifier {@code node}, the nodes use their own libraries instead of the test's.
     */
    public static AittaExtension cluster(int nodes) {
        return cluster(nodes, Optional.of(TestNode.DEFAULT_JVM_OPTIONS));
    }

    private static AittaExtension cluster(int nodes, Optional<List<String>> jvmOptions) {
        if (nodes < 1) {
            throw new IllegalArgumentException("a cluster needs at least one node, not " + nodes);
        }
        return new AittaExtension(
                new Deployment.Spec(nodes, Map.of(), jvmOptions, false), UnaryOperator.identity(), false);
    }

    /** Sets a key of {@code reference.conf} on every node; see {@link io.aitta.node.AittaNode.Builder#set}. */
    public AittaExtension set(String key, Object value) {
        var settings = new HashMap<>(spec.settings());
        settings.put(key, value.toString());
        return new AittaExtension(
                new Deployment.Spec(spec.clusterSize(), Map.copyOf(settings), spec.jvmOptions(), spec.hasLinks()),
                clientSettings,
                isShared);
    }

    /**
     * Replaces {@link TestNode#DEFAULT_JVM_OPTIONS}.
     *
     * @throws IllegalStateException unless this is a {@link #cluster(int)}
     */
    public AittaExtension jvmOptions(String... options) {
        if (spec.jvmOptions().isEmpty()) {
            throw new IllegalStateException("this needs nodes in JVMs of their own: use AittaExtension.cluster(n)");
        }
        return new AittaExtension(
                new Deployment.Spec(
                        spec.clusterSize(), spec.settings(), Optional.of(List.of(options)), spec.hasLinks()),
                clientSettings,
                isShared);
    }

    /**
     * Connects the nodes by {@link #links()} that a test can cut and delay. On macOS, the start fails until the
     * machine has more loopback addresses, and the error has the command that adds them.
     *
     * @throws IllegalStateException if the node is {@link #inProcess()}
     */
    public AittaExtension withLinks() {
        requireCluster();
        return new AittaExtension(
                new Deployment.Spec(spec.clusterSize(), spec.settings(), spec.jvmOptions(), true),
                clientSettings,
                isShared);
    }

    /** Configures the clients that this extension creates, for example with a token or TLS. */
    public AittaExtension clientSettings(UnaryOperator<AittaClient.Builder> settings) {
        return new AittaExtension(spec, settings, isShared);
    }

    /**
     * Starts the nodes only once for all test classes of this JVM that ask for the same nodes and settings. They then share
     * the table {@code default} too, so use {@link #createTable()}.
     */
    public AittaExtension shared() {
        return new AittaExtension(spec, clientSettings, true);
    }

    // ---- for tests ----------------------------------------------------------------------------------------------

    /** A client that knows all nodes, with a deadline of 30 s. Do not close it. */
    public AittaClient client() {
        return running().client();
    }

    /**
     * Creates an additional client with its own write session and SESSION read positions, and custom settings. It is
     * closed after the test.
     */
    public AittaClient newClient(UnaryOperator<AittaClient.Builder> settings) {
        var client = settings.apply(clientBuilder(running().nodes())).build();
        afterTest(client::close);
        return client;
    }

    /** Creates an empty table with a unique name and default settings. It is dropped after the test. */
    public AittaTable createTable() {
        return createTable(CreateTableRequest.newBuilder());
    }

    /** Like {@link #createTable()}, with this many partitions: 1 to 256. */
    public AittaTable createTable(int partitions) {
        return createTable(CreateTableRequest.newBuilder().setPartitions(partitions));
    }

    private AittaTable createTable(CreateTableRequest.Builder request) {
        var now = running();
        String name = "test-" + TABLES.incrementAndGet();
        now.client().admin().createTable(request.setName(name).build());
        if (isShared || test.get() != null && hasOtherUsers()) {
            // The nodes outlive this test, so drop the table explicitly.
            afterTest(() -> drop(now, name));
        }
        return now.client().table(name);
    }

    private static void drop(Running running, String table) {
        running.nodes().recover();
        try {
            running.client()
                    .admin()
                    .dropTable(DropTableRequest.newBuilder().setName(table).build());
        } catch (AittaException failure) {
            // The test may have dropped it.
            if (failure.reason() != ErrorReason.TABLE_NOT_FOUND) {
                throw failure;
            }
        }
    }

    /** The gRPC address of the first node. */
    public Endpoint endpoint() {
        return running().nodes().endpoints().get(0);
    }

    /** The Redis address of the first node that is running. */
    public InetSocketAddress redisAddress() {
        return running().nodes().redisAddress();
    }

    /** The Sentinel address of the first node that is running. */
    public InetSocketAddress sentinelAddress() {
        return running().nodes().sentinelAddress();
    }

    /** The HTTP address of the first node that is running. */
    public InetSocketAddress httpAddress() {
        return running().nodes().httpAddress();
    }

    /**
     * The nodes of the cluster, n1 first.
     *
     * @throws IllegalStateException if the node is {@link #inProcess()}
     */
    public List<TestNode> nodes() {
        return List.copyOf(runningCluster().nodes());
    }

    /**
     * The network between the nodes. It is whole and has no delay when a test begins. Do not close it.
     *
     * @throws IllegalStateException unless the extension was made {@link #withLinks()}
     */
    public Links links() {
        if (!spec.hasLinks()) {
            throw new IllegalStateException(
                    "the nodes are connected directly: use AittaExtension.inProcessCluster(n).withLinks()");
        }
        return runningCluster().links();
    }

    /**
     * The node that is now the primary of a key's partition.
     *
     * @throws IllegalStateException if the node is {@link #inProcess()}, or no primary is elected within 30 s
     */
    public TestNode primaryOf(String table, String key) {
        var nodes = nodes();
        int slot = KeyHash.slotOf(key.getBytes(StandardCharsets.UTF_8));
        var described = client().admin()
                .describeTable(DescribeTableRequest.newBuilder().setName(table).build());
        int partition = described.getPartitionsList().stream()
                .filter(owner -> owner.getFirstSlot() <= slot && slot <= owner.getLastSlot())
                .findFirst()
                .orElseThrow()
                .getPartition();
        var request = DescribePartitionRequest.newBuilder()
                .setTable(table)
                .setPartition(partition)
                .build();
        long deadline = System.nanoTime() + DEADLINE.toNanos();
        do {
            for (var replica :
                    client().admin().describePartition(request).getPartition().getReplicasList()) {
                if (replica.getRole() == Role.ROLE_PRIMARY && replica.getState().getKnown()) {
                    return nodes.stream()
                            .filter(node -> node.id().equals(replica.getNode()))
                            .findFirst()
                            .orElseThrow();
                }
            }
            LockSupport.parkNanos(POLL_NANOS);
        } while (System.nanoTime() - deadline < 0);
        throw new IllegalStateException("partition " + partition + " of table " + table + " has had no primary for "
                + DEADLINE.toSeconds() + " s; is a majority of its nodes running?");
    }

    private void requireCluster() {
        if (spec.clusterSize() == 0) {
            throw new IllegalStateException(
                    "this needs a cluster: use AittaExtension.inProcessCluster(n) or AittaExtension.cluster(n)");
        }
    }

    private Deployment.Cluster runningCluster() {
        requireCluster();
        return (Deployment.Cluster) running().nodes();
    }

    private Running running() {
        var now = running;
        if (now == null) {
            throw new IllegalStateException(
                    "Aitta is not running: annotate the field with @RegisterExtension, and use it"
                            + " in tests and their @Before and @After methods, not in constructors or field initializers");
        }
        return now;
    }

    private AittaClient.Builder clientBuilder(Deployment nodes) {
        return clientSettings.apply(
                AittaClient.builder().endpoints(nodes.endpoints()).deadline(DEADLINE));
    }

    private synchronized boolean hasOtherUsers() {
        return users > 1;
    }

    /**
     * Registers a cleanup to run after the current test. If called from {@code @BeforeAll} or from a thread that a test
     * started, it runs after the test class.
     */
    private void afterTest(Runnable cleanup) {
        var current = test.get();
        if (current != null) {
            onClose(current, cleanup);
        } else {
            running().cleanups().push(cleanup);
        }
    }

    private static void onClose(ExtensionContext scope, Runnable cleanup) {
        scope.getStore(NAMESPACE).put(new Object(), new Cleanup(cleanup));
    }

    // ---- JUnit's callbacks --------------------------------------------------------------------------------------

    @Override
    public void beforeAll(ExtensionContext context) {
        acquire(context);
    }

    @Override
    public void beforeEach(ExtensionContext context) {
        acquire(context);
        test.set(context);
    }

    private synchronized void acquire(ExtensionContext user) {
        if (running == null) {
            var nodes = isShared ? sharedNodes(spec) : spec.start();
            try {
                running = new Running(nodes, clientBuilder(nodes).build(), new ConcurrentLinkedDeque<>());
            } catch (RuntimeException badClientSettings) {
                closeUnlessShared(nodes);
                throw badClientSettings;
            }
        }
        users++;
        onClose(user, this::release);
        running.nodes().recover();
    }

    private synchronized void release() {
        if (--users > 0) {
            return;
        }
        var last = running();
        running = null;
        try {
            last.cleanups().forEach(Runnable::run);
        } finally {
            last.client().close();
            closeUnlessShared(last.nodes());
        }
    }

    private void closeUnlessShared(Deployment nodes) {
        if (!isShared) {
            nodes.close();
        }
    }

    /**
     * Returns the nodes that all test classes with this specification share, starting them if necessary. They are kept
     * in a static map instead of JUnit's root store, which Surefire closes after every test class if it uses several
     * forks.
     */
    private static synchronized Deployment sharedNodes(Deployment.Spec spec) {
        return SHARED.computeIfAbsent(spec, absent -> {
            var nodes = spec.start();
            Runtime.getRuntime().addShutdownHook(new Thread(nodes::close, "aitta-testkit-stop"));
            return nodes;
        });
    }

    @Override
    public void afterEach(ExtensionContext context) {
        test.remove();
    }

    /** Prints the end of each forked node's log, because the files are deleted with the nodes. */
    @Override
    public void handleTestExecutionException(ExtensionContext context, Throwable failure) throws Throwable {
        if (!(failure instanceof TestAbortedException) && spec.jvmOptions().isPresent()) {
            nodes().forEach(node -> System.err.println(node.logTail()));
        }
        throw failure;
    }
}
