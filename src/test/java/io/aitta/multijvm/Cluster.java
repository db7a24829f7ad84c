package io.aitta.multijvm;

import io.aitta.Await;
import io.aitta.Cores;
import io.aitta.LoopDisk;
import io.aitta.client.AittaClient;
import io.aitta.proto.v1.AdminGrpc;
import io.aitta.proto.v1.GetTopologyRequest;
import io.aitta.proto.v1.NodeState;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.Replica;
import io.aitta.proto.v1.Role;
import io.aitta.proto.v1.Topology;
import io.aitta.testkit.Links;
import io.aitta.testkit.TestNode;
import io.grpc.Metadata;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.MetadataUtils;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * A cluster of real nodes, in this JVM or forked, which tests can start, stop, kill and cut off from each other. Every
 * node has its own loopback address, with free ports on it. {@link Stage} creates clusters and cleans up after them.
 */
final class Cluster implements AutoCloseable {

    static final Duration READY_LIMIT = Duration.ofSeconds(120);

    private static final Metadata.Key<String> AUTHORIZATION =
            Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER);

    /**
     * @param nodes number of nodes; they are named n1, n2, ...
     * @param cuttable whether links can be cut; if not, nodes connect to each other directly
     * @param jvm the options that size and tune the JVM of each node; empty if the nodes run in this JVM
     * @param loopDisks whether each data directory is a {@link LoopDisk}
     * @param settings {@code aitta.*} keys with their values, as {@code key=value}
     */
    record Plan(int nodes, boolean cuttable, Optional<List<String>> jvm, boolean loopDisks, List<String> settings) {
        /** Nodes in this JVM. */
        static Plan of(int nodes) {
            return new Plan(nodes, false, Optional.empty(), false, List.of());
        }

        /** Nodes in JVMs of their own, only for what needs an operating system: signals, disks, a firewall or a heap limit. */
        static Plan forked(int nodes) {
            return of(nodes).withHeap("256m");
        }

        Plan withCuttableLinks() {
            return new Plan(nodes, true, jvm, loopDisks, settings);
        }

        /** Each node gets a file system of its own, {@link Cluster#diskOf}. Without root, the test is skipped. */
        Plan withLoopDisks() {
            return new Plan(nodes, cuttable, jvm, true, settings);
        }

        Plan withHeap(String size) {
            return withJvmOptions(jvmOptions(size));
        }

        /** Replaces the options for a small JVM that starts quickly. */
        Plan withJvmOptions(List<String> options) {
            return new Plan(nodes, cuttable, Optional.of(List.copyOf(options)), loopDisks, settings);
        }

        Plan with(String... more) {
            var all = new ArrayList<>(settings);
            all.addAll(List.of(more));
            return new Plan(nodes, cuttable, jvm, loopDisks, List.copyOf(all));
        }
    }

    private Plan plan;
    private final Path dataDir;
    private final Path logDir;
    private final String network;
    private int created;
    private final List<ClusterNode> nodes = new ArrayList<>();
    private final List<ClusterNode> left = new ArrayList<>();
    private final List<AittaClient> clients = new ArrayList<>();
    private final Links links = new Links();
    private final Map<ClusterNode, LoopDisk> disks = new HashMap<>();

    /** See {@link #allowDelay}. */
    private Duration allowedDelay = Duration.ZERO;

    /** See {@link #authenticateWith}. */
    private Optional<String> token = Optional.empty();

    /** Starts nothing yet. */
    Cluster(Plan plan, Path dataDir, Path logDir) {
        this.plan = plan;
        this.dataDir = dataDir;
        this.logDir = logDir;
        // Other tests may run on this machine, so each cluster has its own network.
        var random = ThreadLocalRandom.current();
        network = "127." + random.nextInt(1, 255) + "." + random.nextInt(0, 255) + ".";
        for (int i = 1; i <= plan.nodes(); i++) {
            create();
        }
    }

    /** Extends the time limits for nodes to start, to stop and to agree, for a run that does not test their speed. */
    void allowDelay(Duration delay) {
        allowedDelay = delay;
    }

    /** From their next start on, the nodes run in this JVM. After the last fault that needs a process, that saves their warm-up. */
    void stopForking() {
        plan = new Plan(plan.nodes(), plan.cuttable(), Optional.empty(), plan.loopDisks(), plan.settings());
    }

    /** Sets the token that topology requests and new clients send, for a plan with a token file. */
    void authenticateWith(String token) {
        this.token = Optional.of(token);
    }

    Optional<String> token() {
        return token;
    }

    /** Adds a node that is not started yet. */
    ClusterNode create() {
        var id = "n" + ++created;
        String address = network + (10 + created);
        var node = new ClusterNode(id, address, dataDir.resolve(id), logDir.resolve(id + ".log"));

        nodes.add(node);
        return node;
    }

    // ---- nodes and topology -------------------------------------------------------------------------------------

    List<ClusterNode> nodes() {
        return nodes;
    }

    /** The gRPC addresses of all nodes, as the option {@code --endpoints} takes them. */
    String endpoints() {
        return nodes.stream().map(node -> node.endpoint().toString()).collect(Collectors.joining(","));
    }

    /** @param number from 1 */
    ClusterNode node(int number) {
        return nodes.get(number - 1);
    }

    ClusterNode node(String id) {
        return nodes.stream().filter(node -> node.id.equals(id)).findFirst().orElseThrow();
    }

    /** The file system of a node that has been started {@link Plan#withLoopDisks}. */
    LoopDisk diskOf(ClusterNode node) {
        return disks.get(node);
    }

    List<ClusterNode> allBut(ClusterNode one) {
        return nodes.stream().filter(node -> node != one).toList();
    }

    /** The newest topology that any node knows. */
    Topology topology() {
        return topology(nodes);
    }

    /** The newest topology that one of these nodes knows. Asks again while none of them responds in time. */
    Topology topology(List<ClusterNode> asked) {
        var known = new ArrayList<Topology>();
        Await.until("some node tells the topology", Duration.ofSeconds(20), () -> {
            asked.forEach(node -> topologyOf(node).ifPresent(known::add));
            return !known.isEmpty();
        });
        return Collections.max(known, Comparator.comparingLong(Topology::getEpoch));
    }

    /** The topology as a node knows it; empty if the node does not respond. */
    Optional<Topology> topologyOf(ClusterNode node) {
        if (!node.isAlive()) {
            return Optional.empty();
        }
        var headers = new Metadata();
        token.ifPresent(secret -> headers.put(AUTHORIZATION, "Bearer " + secret));
        try {
            return Optional.of(AdminGrpc.newBlockingStub(node.channel())
                    .withInterceptors(MetadataUtils.newAttachHeadersInterceptor(headers))
                    .withDeadlineAfter(1, TimeUnit.SECONDS)
                    .getTopology(GetTopologyRequest.getDefaultInstance()));
        } catch (StatusRuntimeException e) {
            return Optional.empty();
        }
    }

    ClusterNode orchestrator() {
        return node(topology().getOrchestratorNode());
    }

    ClusterNode withMostPrimaries() {
        var byNode = topology().getPartitionsList().stream()
                .flatMap(partition -> primaryOf(partition).stream())
                .collect(Collectors.groupingBy(id -> id, Collectors.counting()));
        return node(byNode.entrySet().stream()
                .max(Map.Entry.comparingByValue())
                .orElseThrow()
                .getKey());
    }

    /** Waits until the first partition of a table has a primary, and returns its node. */
    ClusterNode primaryOfTable(String table) {
        var found = new ArrayList<String>();
        Await.until(table + " has a primary", () -> {
            topology().getPartitionsList().stream()
                    .filter(partition -> partition.getTable().equals(table))
                    .findFirst()
                    .flatMap(Cluster::primaryOf)
                    .ifPresent(found::add);
            return !found.isEmpty();
        });
        return node(found.get(0));
    }

    /** The number of primaries on a node, in all tables. */
    int primariesOn(ClusterNode node) {
        return (int) topology().getPartitionsList().stream()
                .filter(partition -> primaryOf(partition).equals(Optional.of(node.id)))
                .count();
    }

    /** How often nodes have restarted by themselves. */
    int restarts() {
        return nodes.stream()
                .mapToInt(node -> node.log().split("This node starts again", -1).length - 1)
                .sum();
    }

    int partitionsOf(String table) {
        return topology().getTablesList().stream()
                .filter(one -> one.getName().equals(table))
                .findFirst()
                .orElseThrow()
                .getPartitions();
    }

    private static Optional<String> primaryOf(Partition partition) {
        return partition.getReplicasList().stream()
                .filter(replica -> replica.getRole() == Role.ROLE_PRIMARY)
                .map(Replica::getNode)
                .findFirst();
    }

    // ---- clients ------------------------------------------------------------------------------------------------

    /** A client that knows all nodes; closed with the cluster. */
    AittaClient client(Duration deadline) {
        return client(deadline, nodes);
    }

    AittaClient client(Duration deadline, List<ClusterNode> known) {
        var builder = AittaClient.builder()
                .endpoints(known.stream().map(ClusterNode::endpoint).toList())
                .deadline(deadline);
        token.ifPresent(builder::token);
        var client = builder.build();
        clients.add(client);
        return client;
    }

    /** Closes all clients, which would otherwise keep watching the topology. */
    void closeClients() {
        clients.forEach(AittaClient::close);
        clients.clear();
    }

    // ---- start, stop and network faults -------------------------------------------------------------------------

    /** Adds nodes to the cluster, all at once; returns when they are ready. */
    void grow(int more) {
        var added = Stream.generate(this::create).limit(more).toList();
        added.forEach(this::begin);
        awaitReady(added);
    }

    /** Removes a node from {@link #nodes()}. Its process may still run; {@link #close()} stops it. */
    void forget(ClusterNode node) {
        nodes.remove(node);
        left.add(node);
    }

    /** Returns when all nodes are ready, and the topology names a primary for each partition, which may be a little later. */
    Cluster start() {
        nodes.forEach(this::begin);
        awaitReady(nodes);
        Await.until(
                "each partition has a primary",
                READY_LIMIT,
                () -> topology().getPartitionsList().stream()
                        .allMatch(partition -> primaryOf(partition).isPresent()));
        return this;
    }

    /** Starts a node with its existing data directory, without waiting until it is ready. */
    void begin(ClusterNode node) {
        begin(node, nodes);
    }

    /** @param seeds in this order */
    void begin(ClusterNode node, List<ClusterNode> seeds, String... moreSettings) {
        if (plan.loopDisks()) {
            disks.computeIfAbsent(node, unmounted -> LoopDisk.mount(node.dataDir(), 1024));
        }
        var settings = new ArrayList<String>();
        if (plan.cuttable()) {
            links.attach(node).forEach((key, value) -> settings.add(key + "=" + value));
        }
        settings.addAll(plan.with(moreSettings).settings());
        node.begin(
                plan.jvm()
                        .map(own -> Stream.concat(own.stream(), NodeClasses.options().stream())
                                .toList()),
                seeds.stream().map(ClusterNode::clusterAddress).toList(),
                settings);
    }

    static List<String> jvmOptions(String heap) {
        return List.of(
                "-Xmx" + heap,
                "-XX:+UseSerialGC",
                "-XX:TieredStopAtLevel=1",
                "-XX:CICompilerCount=2",
                Cores.JVM_OPTION,
                // Otherwise loading the classes causes several full collections.
                "-XX:MetaspaceSize=128m",
                "-Xshare:auto",
                "-Dlogback.configurationFile="
                        + Cluster.class.getResource("/multijvm-logback.xml").getPath());
    }

    void restart(ClusterNode node) {
        begin(node);
        awaitReady(List.of(node));
    }

    /** Restarts a node with its existing data directory, but on other ports. */
    void restartElsewhere(ClusterNode node) {
        move(node);
        restart(node);
    }

    /** Assigns other ports to a node, for its next start. */
    void move(ClusterNode node) {
        node.changePorts();
    }

    void awaitReady(List<ClusterNode> which) {
        if (!allowedDelay.isZero()) {
            Await.isSo(allowedDelay, () -> which.stream().allMatch(node -> !node.isAlive() || node.isReady()));
        }
        which.forEach(ClusterNode::awaitReady);
    }

    /** Returns when every node sees all others as up, and all know the same topology. */
    void awaitWhole() {
        awaitReady(nodes);
        Await.until(() -> "all nodes know each other and one topology", allowedDelay.plusSeconds(90), () -> {
            var views = nodes.stream().map(this::topologyOf).toList();
            return views.stream().allMatch(view -> view.isPresent() && allUp(view.get()))
                    && views.stream()
                                    .map(view -> view.get().getEpoch())
                                    .distinct()
                                    .count()
                            == 1;
        });
    }

    private boolean allUp(Topology topology) {
        return topology.getNodesList().stream()
                        .filter(node -> node.getState() == NodeState.NODE_STATE_UP)
                        .count()
                == nodes.size();
    }

    void kill(ClusterNode node) {
        node.kill();
    }

    void killAll() {
        TestNode.kill(nodes);
    }

    /** Stops a node gracefully, and returns when it has exited. Fails if its exit status is an error. */
    void stop(ClusterNode node) {
        if (!allowedDelay.isZero()) {
            node.requestStop();
            Await.isSo(allowedDelay, () -> !node.isAlive());
        }
        node.stop();
    }

    void isolate(ClusterNode node) {
        allBut(node).forEach(other -> cut(node, other));
    }

    void cut(ClusterNode one, ClusterNode other) {
        if (!plan.cuttable()) {
            throw new IllegalStateException("plan the cluster with cuttable links");
        }
        links.cut(one, other);
    }

    /** See {@link Links#delay}. */
    Cluster withRoundTrip(Duration roundTrip) {
        if (!plan.cuttable()) {
            throw new IllegalStateException("plan the cluster with cuttable links");
        }
        links.delay(roundTrip);
        return this;
    }

    /** Breaks all connections between two nodes; they may connect again at once. */
    void resetConnections(ClusterNode one, ClusterNode other) {
        links.reset(one, other);
    }

    void heal() {
        links.heal();
    }

    String logTails() {
        return nodes.stream().map(ClusterNode::logTail).collect(Collectors.joining("\n"));
    }

    @Override
    public void close() throws IOException {
        closeClients();
        try {
            // First, because a node that waits for a frozen disk cannot be killed.
            disks.values().forEach(LoopDisk::close);
        } finally {
            nodes.parallelStream().forEach(ClusterNode::close);
            left.forEach(ClusterNode::close);
            links.close();
        }
    }
}
