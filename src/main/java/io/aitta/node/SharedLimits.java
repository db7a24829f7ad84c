package io.aitta.node;

import io.aitta.common.HeapShare;
import io.aitta.kv.leases.LeaseTimers;
import io.aitta.partition.replica.PinnedStates;
import io.aitta.partition.replica.reads.ScanSettings;
import io.aitta.proto.record.v1.LimitUsage;
import java.util.ArrayList;
import java.util.List;

/**
 * The limits that all clients of a node or a table share, for {@code aitta check}. A cache or a queue of writes is not among them: it
 * is full in normal operation, and no client can keep it so.
 */
record SharedLimits(NodeBase base, DataPlane data, Frontend frontend) {
    private static final double NEARLY_USED_UP = 0.9;

    private static final String CLOSE_SNAPSHOTS =
            "At the limit, no snapshot can be taken, and no watch can list its keys."
                    + " Close snapshots after their use, or give them shorter lifetimes";

    List<LimitUsage> nearlyUsedUp() {
        var all = new ArrayList<LimitUsage>();
        addCalls(all);
        addConnections(all);
        addMemory(all);
        addSnapshots(all);

        return all.stream()
                .filter(usage -> usage.getUsed() >= NEARLY_USED_UP * usage.getLimit())
                .toList();
    }

    private void addCalls(List<LimitUsage> all) {
        var open = frontend.admission();
        var limits = open.limits();
        all.add(ofSetting(
                "requests in flight", open.requests(), limits.inFlightRequests(), "aitta.limits.in-flight-requests"));
        all.add(ofSetting(
                "watches, streaming scans and waiters for locks",
                open.streams(),
                limits.watchStreams(),
                "aitta.limits.watch-streams"));
        all.add(ofSetting(
                "streaming sessions", open.pipelines(), limits.pipelineStreams(), "aitta.limits.pipeline-streams"));
        all.add(ofSetting(
                "open scans",
                data.bulkReads().scansInProgress(),
                ScanSettings.read(base.settings()).snapshots(),
                "aitta.scan.snapshots"));
    }

    private void addConnections(List<LimitUsage> all) {
        String advice = "Further ones are rejected. Share connections within each program, add nodes, or raise ";
        String files = " and the limit on open files";
        var grpc = frontend.servers().grpc().gate();
        all.add(ofNode(
                "gRPC connections",
                grpc.authenticated(),
                grpc.maxAuthenticated(),
                advice + "aitta.grpc.connections" + files));
        frontend.servers()
                .redis()
                .ifPresent(redis -> all.add(ofNode(
                        "Redis connections",
                        redis.connections(),
                        redis.maxConnections(),
                        advice + "aitta.redis.connections" + files)));
    }

    private void addMemory(List<LimitUsage> all) {
        all.add(ofHeap(HeapShare.CLIENTS, "connections and their requests", "the largest connections are closed"));
        all.add(ofHeap(HeapShare.WAITERS, "blocked Redis commands", "further ones are rejected"));
        var heap = base.resources().heap();
        all.add(
                ofNode(
                        "bytes of heap for leases, locks and blocked Redis commands",
                        heap.usedBytes(HeapShare.WAITERS),
                        LeaseTimers.limitIn(heap.limitBytes(HeapShare.WAITERS)),
                        "At the limit, no lease or lock is granted. Revoke leases, attach more keys to each, give the node more memory, or add nodes"));
        all.add(ofHeap(HeapShare.PUB_SUB, "channels and undelivered messages", "PUBLISH is rejected"));
    }

    private void addSnapshots(List<LimitUsage> all) {
        var pinned = base.resources().replicas().pinned();
        all.add(ofNode("snapshots of single partitions", pinned.size(), PinnedStates.PER_NODE, CLOSE_SNAPSHOTS));
        pinned.mostByTable()
                .forEach((table, pins) ->
                        all.add(ofTable(table, "open snapshots", pins, PinnedStates.PER_PARTITION, CLOSE_SNAPSHOTS)));
    }

    private LimitUsage ofHeap(HeapShare share, String what, String atLimit) {
        var heap = base.resources().heap();
        return ofNode(
                "bytes of heap for " + what,
                heap.usedBytes(share),
                heap.limitBytes(share),
                "At the limit, " + atLimit + ". Give the node more memory, or add nodes");
    }

    private static LimitUsage ofSetting(String what, long used, long limit, String setting) {
        return ofNode(
                what, used, limit, "Further ones are rejected. Look for a client that leaks them, or raise " + setting);
    }

    private static LimitUsage ofNode(String what, long used, long limit, String advice) {
        return ofTable("", what, used, limit, advice);
    }

    private static LimitUsage ofTable(String table, String what, long used, long limit, String advice) {
        return LimitUsage.newBuilder()
                .setTable(table)
                .setWhat(what)
                .setUsed(used)
                .setLimit(limit)
                .setAdvice(advice)
                .build();
    }
}
