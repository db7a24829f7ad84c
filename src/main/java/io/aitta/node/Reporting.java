package io.aitta.node;

import io.aitta.api.scan.OpenSnapshots;
import io.aitta.common.HeapShare;
import io.aitta.partition.agent.NodeAgent;
import io.aitta.partition.replica.Replica;
import io.aitta.partition.replica.resources.RoleLog;
import io.aitta.platform.config.SettingsReport;
import io.aitta.proto.record.v1.LoadReport;
import io.aitta.proto.record.v1.MembershipReport;
import io.aitta.proto.record.v1.NodeReport;
import io.aitta.proto.record.v1.OpenPage;
import io.aitta.proto.record.v1.OpenQuery;
import io.aitta.proto.v1.NodeVitals;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import org.apache.pekko.actor.typed.DispatcherSelector;

/** The part of a node that reports on the other parts: to other nodes through the {@link NodeAgent}, and to Prometheus. */
record Reporting(
        NodeBase base,
        ClusterLink link,
        NodeDisk disk,
        DataPlane data,
        Frontend frontend,
        Optional<LostFileRecovery> lostFiles) {
    void start() {
        var gauges = new StorageGauges(disk.store(), base.directory().path(), frontend.admission());
        measureHeap();
        startAgent(gauges);
        registerMeters(gauges);
        summarizeRoleChanges();
    }

    private void summarizeRoleChanges() {
        var roleLog = base.resources().roleLog();
        var system = link.system();
        system.scheduler().scheduleWithFixedDelay(RoleLog.TICK, RoleLog.TICK, roleLog::tick, system.executionContext());
        system.classicSystem().registerOnTermination((Runnable) roleLog::flush);
    }

    private void startAgent(StorageGauges gauges) {
        var resources = base.resources();
        var parts = new NodeAgent.Parts(
                base.self(),
                resources.replicas(),
                resources.participation(),
                resources.counters(),
                resources.heap(),
                disk.store(),
                disk.binlogs(),
                link.view()::current,
                data.wiring().tuning().snapshots(),
                disk.monitor()::disks,
                disk::bytesForReplicas,
                base.metrics(),
                () -> withFsync(gauges.get()),
                base.security()::certificates,
                this::conditions,
                this::open,
                new SettingsReport(base.live()));
        NodeSystem.spawn(link.system(), NodeAgent.create(parts), NodeAgent.NAME);
    }

    private LoadReport withFsync(LoadReport holdings) {
        var report = holdings.toBuilder();
        report.getStatusBuilder().setFsyncMillis(link.monitor().fsyncMillis());
        return report.build();
    }

    private NodeReport conditions() {
        var clock = base.resources().clock();
        var clocks = clock.reading();
        return NodeReport.newBuilder()
                .setVitals(NodeVitals.newBuilder()
                        .setClockErrorMillis(
                                clocks.confirmedMillis() == 0 ? 0 : clocks.wallMillis() - clocks.confirmedMillis())
                        .setTimeDoubtMillis(clock.doubtMillis()))
                .setSecurity(base.filesReport())
                .setAppliedEpoch(link.view().appliedEpoch().value())
                .setMembership(membership())
                .setRetention(disk.retention().lastReport())
                .setBackup(frontend.backups().progress())
                .addAllLimits(new SharedLimits(base, data, frontend).nearlyUsedUp())
                .setLostFiles(lostFiles.map(LostFileRecovery::notice).orElse(""))
                .setCorrupt(base.resources().corruption().isFound())
                .build();
    }

    private CompletionStage<OpenPage> open(OpenQuery query) {
        return query.getIsOfWatches()
                ? frontend.servers().grpc().watches().page(query)
                : CompletableFuture.completedFuture(
                        OpenSnapshots.page(base.resources().replicas().pinned(), query));
    }

    private MembershipReport membership() {
        return MembershipReport.newBuilder()
                .addAllSeeds(base.settings().node().seeds())
                .setConflict(link.incomingCalls().conflict().orElse(""))
                .build();
    }

    /** Connects the heap budget to the parts of the node that count their own memory. */
    private void measureHeap() {
        var store = base.storage().store();
        var clients = frontend.admission().memory();
        var heap = base.resources().heap();
        heap.measure(HeapShare.CLIENTS, clients.limit(), clients::used);
        heap.measure(HeapShare.ROW_CACHE, base.sections().replica().rowCacheBytes(), store::rowCacheBytes);
        heap.measure(HeapShare.LARGE_READS, HeapShare.LARGE_READS.bytes(), store::largeReadBytes);
        heap.measure(HeapShare.PUB_SUB, HeapShare.PUB_SUB.bytes(), data.pubSub()::usedBytes);
        heap.measure(HeapShare.PEERS, HeapShare.PEERS.bytes(), link.peers()::incomingBytes);
        heap.measure(HeapShare.SEND_QUEUES, HeapShare.SEND_QUEUES.bytes(), link.peers()::outgoingBytes);
    }

    /** Registers the metrics that are derived from node state. The others are recorded at their call sites. */
    private void registerMeters(StorageGauges gauges) {
        var resources = base.resources();
        var replicas = resources.replicas();
        var storage = base.storage();
        var metrics = base.metrics();
        var metricsSettings = base.sections().metrics();
        var binlogs = storage.journal().binlogs();
        var sources = new SampledMeters.Sources(
                base.self(),
                replicas,
                resources.coldReads(),
                data.agents(),
                storage.store(),
                binlogs::databaseBytes,
                gauges,
                metrics.replicas());
        var meters = new NodeMeters(metrics.registry(), base.self(), frontend.messages());
        meters.ofServers(frontend.admission(), replicas, storage.journal(), frontend.health()::isReady);
        frontend.servers().redis().ifPresent(meters::ofRedis);
        meters.ofCertificates(base.security()::certificates);
        meters.ofTokens(base.security().protection().access());
        meters.ofSecurityFiles(base::filesReport);
        meters.ofReplicas(replicas, resources.elections());
        meters.ofScans(data.bulkReads());
        meters.ofHolders(data.router(), frontend.servers().grpc().expirations());
        meters.ofLanes(resources.counters());
        meters.ofRetention(disk.retention());
        new SearchMeters(metrics.registry(), replicas).register();
        meters.ofHeap(resources.heap());
        meters.ofTopology(link.view());
        meters.ofBackups(
                link.view(), () -> frontend.backups().progress().getShippedMillis(), resources.clock()::millis);
        base.opened(link.view().subscribe(meters::countEndedMoves));
        base.opened(link.view().subscribe(meters.ofMaintenance()));
        base.opened(link.view().subscribe(new TopologyEvents(metrics.events(), meters::isOrchestrator)));
        var sampled = new SampledMeters(metrics.registry(), metricsSettings.partitions(), sources);
        link.system()
                .scheduler()
                .scheduleWithFixedDelay(
                        Duration.ofMillis(100),
                        metricsSettings.sample(),
                        sampled::sample,
                        link.system().dispatchers().lookup(DispatcherSelector.fromConfig(Replica.BULK_DISPATCHER)));
    }
}
