package io.aitta.node;

import static java.util.Objects.requireNonNull;

import com.google.common.base.Throwables;
import io.aitta.common.Feature;
import io.aitta.common.HeapShare;
import io.aitta.common.HostPort;
import io.aitta.kv.EventOptions;
import io.aitta.node.Lifecycle.End;
import io.aitta.orchestrator.OrchestratorClient;
import io.aitta.partition.replica.ClusterFacts;
import io.aitta.partition.replica.Replica;
import io.aitta.partition.replica.ReplicaWiring;
import io.aitta.partition.transport.PeerConnections;
import io.aitta.platform.config.ConfigException;
import io.aitta.platform.config.DataDirectory;
import io.aitta.platform.config.Settings;
import io.aitta.platform.internals.LibraryVersions;
import io.aitta.redis.port.push.KeyspaceEvents;
import io.aitta.redis.search.service.SearchService;
import io.aitta.storage.rocksdb.DiskSpace;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.DispatcherSelector;
import org.apache.pekko.cluster.typed.Cluster;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A running node. Each of its parts takes the parts that it needs as arguments, which fixes the order of the startup.
 * {@link Lifecycle} closes them in reverse. Each restart uses a new instance.
 */
final class Node implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(Node.class);

    private final NodeBase base;
    private final Lifecycle lifecycle;
    private final ClusterLink link;
    private final Frontend frontend;
    private final Optional<LostFileRecovery> lostFiles;

    private Node(NodeBase base) {
        // The only cycle: replicas and the admin API call the orchestrator, which needs the router and the ports.
        var orchestrator = new CompletableFuture<OrchestratorClient>();
        this.base = base;
        lifecycle = base.lifecycle();
        lostFiles = LostFileRecovery.open(base);
        link = ClusterLink.open(base);
        followMembers(base, link);
        var cluster = followClusterFacts(base, link);
        var disk = new NodeDisk(base, cluster);
        var data = startDataPlane(base, link, disk, cluster, orchestrator);
        frontend = Frontend.open(base, link, data, orchestrator);
        new Reporting(base, link, disk, data, frontend, lostFiles).start();
        orchestrator.complete(ControlPlane.start(base, link, disk.monitor(), data, frontend));
        lostFiles.ifPresent(recovery -> recovery.start(link));
        WarmUp.schedule(base, link, disk, frontend.health());
        logAddresses(base, link, frontend.ports());
    }

    /**
     * Starts a node. When this returns, its ports are open. The health checks show whether it can serve.
     *
     * @throws ConfigException if a setting is invalid, a library's version is unsupported, or a port cannot be opened
     */
    static Node start(Settings settings, DataDirectory directory) {
        return start(settings, directory, true, storage -> {});
    }

    /**
     * @param hasFixedPort false if the cluster port has just been chosen among the free ports
     * @param preparation see {@link End.Restart}
     */
    static Node start(
            Settings settings, DataDirectory directory, boolean hasFixedPort, Consumer<NodeStorage> preparation) {
        LibraryVersions.check().ifPresent(problem -> {
            throw new ConfigException(problem);
        });
        var limits = settings.limits();
        limits.requireHeap();
        if (limits.isLowered()) {
            log.info(
                    "Values may have {} KiB, and requests {} KiB (aitta.limits.value-bytes and request-bytes). The defaults of"
                            + " 64 and 144 MiB need a heap of 2 GiB, or 8 GiB with a journal in SQL",
                    limits.valueBytes() >> 10,
                    limits.requestBytes() >> 10);
        }
        var lifecycle = new Lifecycle();
        try {
            return new Node(NodeBase.open(settings, directory, lifecycle, hasFixedPort, preparation));
        } catch (Throwable failure) {
            lifecycle.close();
            Throwables.throwIfUnchecked(failure);
            // Scala throws checked exceptions without declaring them, such as a timeout while Pekko opens its port.
            throw new IllegalStateException("the node cannot start: " + failure, failure);
        }
    }

    private static DataPlane startDataPlane(
            NodeBase base,
            ClusterLink link,
            NodeDisk disk,
            Supplier<ClusterFacts> cluster,
            CompletableFuture<OrchestratorClient> orchestrator) {
        var observers = new ReplicaWiring.Observers(
                (partition, term) ->
                        orchestrator.thenAccept(client -> client.reportPrimary(partition, term, base.self())),
                base.metrics().replicas());
        var services = new DataPlaneServices(
                link.placements(), cluster, startSearch(base, link.system()), observers, logs -> logs, bug -> {});
        base.lifecycle().endDespiteStuckReplica(base.resources().stalls()::fault);
        var data =
                DataPlane.start(environment(base, link, disk), base.sections().dataPlane(), services);
        base.opened(link.view().subscribeOnDisk(topology -> data.review()));
        return data;
    }

    private static Environment environment(NodeBase base, ClusterLink link, NodeDisk disk) {
        var system = link.system();
        var identity = new PeerConnections.Identity(
                base.settings().node().host(), base.directory().identity().incarnation(), link.view()::current);
        var replicaThreads = system.dispatchers().lookup(DispatcherSelector.fromConfig(Replica.DISPATCHER));
        return new Environment(
                system,
                base.resources(),
                bound -> ThreadLocalRandom.current().nextLong(bound),
                link.peers().network(identity, link.monitor(), replicaThreads),
                link.monitor(),
                link.entities(),
                disk);
    }

    private static SearchService startSearch(NodeBase base, ActorSystem<Void> system) {
        var store = base.storage().store();
        // In a large heap, the row cache leaves much of its share unused, and need not shrink for the indexes.
        long unused = Math.max(
                0, HeapShare.ROW_CACHE.bytes() - base.sections().replica().rowCacheBytes());
        var resources = base.resources();
        var search = base.opened(new SearchService(
                base.directory().path().resolve("search"),
                resources.replicas(),
                resources.clock(),
                () -> resources.disks().of(base.self()) == DiskSpace.ENOUGH,
                resources.heap(),
                store,
                bytes -> store.lendRowCache(Math.max(0, bytes - unused))));
        var threads = system.dispatchers().lookup(DispatcherSelector.blocking());
        system.scheduler().scheduleWithFixedDelay(SearchService.SWEEP, SearchService.SWEEP, search::sweep, threads);
        return search;
    }

    /** The members of the topology vote on the time, not those of Pekko Cluster, which leave out the nodes that are down. */
    private static void followMembers(NodeBase base, ClusterLink link) {
        var clock = base.resources().clock();
        base.opened(link.view()
                .subscribe(topology -> clock.setMembers(topology.nodes().stream()
                        .filter(node -> !node.isDeclaredLost())
                        .map(NodeInfo::id)
                        .collect(Collectors.toSet()))));
    }

    private static Supplier<ClusterFacts> followClusterFacts(NodeBase base, ClusterLink link) {
        var facts = new AtomicReference<>(ClusterFacts.UNKNOWN);
        base.opened(link.view().subscribe(topology -> facts.updateAndGet(before -> factsOf(topology, before))));
        return () -> requireNonNull(facts.get());
    }

    private static ClusterFacts factsOf(Topology topology, ClusterFacts before) {
        long lastBackupMillis =
                topology.lastBackup().map(backup -> backup.getStartedMillis()).orElse(before.lastBackupMillis());
        var announcing = KeyspaceEvents.tablesAnnouncingExpired(topology);
        var events = topology.tables().stream()
                .collect(Collectors.toMap(
                        TableInfo::name,
                        table -> new EventOptions(
                                announcing.contains(table.name()),
                                table.message().getOptions().getPreviousValues())));
        return new ClusterFacts(
                events, lastBackupMillis, Feature.CONFIRMED_READS.isEnabledAt(topology.clusterVersion()));
    }

    private static void logAddresses(NodeBase base, ClusterLink link, Ports ports) {
        var settings = base.settings();
        log.info(
                "Node {} is open: clients at {}, other nodes at {}, HTTP at {}, Redis at {}, Sentinel at {}; it listens on {}",
                base.self(),
                HostPort.of(settings.node().host(), ports.grpc()),
                Cluster.get(link.system()).selfMember().address().hostPort(),
                HostPort.of(settings.node().host(), ports.http()),
                ports.redis() == 0 ? "no port" : HostPort.of(settings.node().host(), ports.redis()),
                ports.sentinelEndpoint(settings.node().host()).orElse("no port"),
                settings.node().bind());
    }

    /** The ports that the node has opened. */
    Ports ports() {
        return frontend.ports();
    }

    ClusterLink link() {
        return link;
    }

    Optional<String> readinessProblem() {
        return frontend.health().readinessProblem();
    }

    /** See {@link NodeBase#reload}. */
    Settings reload(Supplier<Settings> files) {
        return base.reload(files);
    }

    /** See {@link AittaNode#abort}. {@link #awaitEnd} waits for the end. */
    void abort() {
        base.storage().store().skipFlushAtClose();
        lifecycle.abort(new End.Stopped());
    }

    /** Initiates shutdown. {@link #awaitEnd} waits for it to complete. */
    void stop() {
        lifecycle.leave(new End.Stopped());
    }

    /** Initiates a shutdown after which {@link AittaNode} restarts the node. */
    void restart(String why) {
        lifecycle.leave(new End.Restart(why));
    }

    /** Waits until the actor system has terminated. */
    End awaitEnd() {
        return lifecycle.awaitEnd();
    }

    /** Stops the actor system and closes all resources. */
    @Override
    public void close() {
        lifecycle.close();
        lostFiles.ifPresent(LostFileRecovery::requireRebuildable);
    }
}
