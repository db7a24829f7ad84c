package io.aitta.tools.transfer.load;

import static java.util.Objects.requireNonNull;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.client.AittaException;
import io.aitta.common.Exceptions;
import io.aitta.kv.rows.RowCounter;
import io.aitta.proto.v1.DigestRowsRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.LoadMode;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.Role;
import io.aitta.proto.v1.RowTotals;
import io.aitta.proto.v1.TableLoad;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.stream.Collectors;

/**
 * Lets each node read its replicas of a new generation, and compares their digests with what was sent. A merge also reads the
 * table that it has copied. A node that is down is left out, as long as a majority of each partition's voters is verified.
 */
final class Verification {
    /** Stands for the table that a merge has copied. */
    private static final String MERGED_TABLE = "";

    private static final int MAX_PARALLEL_NODES = 64;

    private record Copy(int partition, String node) {}

    private final LoadTarget target;
    private final TableLoad load;
    private final Map<Integer, RowTotals> expected;
    private final TableLoader.Listener listener;
    private final Workers workers;
    private final List<Copy> copies = new ArrayList<>();
    private final Map<Copy, RowTotals> found = new ConcurrentHashMap<>();

    /** Why a node has not read all its replicas. */
    private final Map<String, String> obstacles = new ConcurrentSkipListMap<>();

    @GuardedBy("this")
    private long doneBytes;

    Verification(
            LoadTarget target,
            TableLoad load,
            Map<Integer, RowTotals> expected,
            TableLoader.Listener listener,
            Workers workers) {
        this.target = target;
        this.load = load;
        this.expected = expected;
        this.listener = listener;
        this.workers = workers;
        for (Partition partition : load.getPartitionsList()) {
            partition
                    .getReplicasList()
                    .forEach(replica -> copies.add(new Copy(partition.getPartition(), replica.getNode())));
            if (isMerge()) {
                copies.add(new Copy(partition.getPartition(), MERGED_TABLE));
            }
        }
    }

    private boolean isMerge() {
        return load.getMode() == LoadMode.LOAD_MODE_MERGE;
    }

    /** Describes a copy whose rows differ; empty if there is none. */
    Optional<String> run(Duration retryTime) {
        var difference = workers.retry(retryTime, this::readMissing);
        obstacles.forEach((node, why) -> listener.warn(
                "the replicas of table '" + load.getTable().getName() + "' on node " + node + " are not verified: "
                        + why + ". They catch up by themselves, and 'aitta check --deep' compares them then"));
        return difference;
    }

    private Optional<String> readMissing() {
        obstacles.clear();
        var byNode =
                copies.stream().filter(copy -> !found.containsKey(copy)).collect(Collectors.groupingBy(Copy::node));
        workers.forEach(byNode.values(), MAX_PARALLEL_NODES, this::readAll);
        var difference = copies.stream()
                .filter(copy -> found.containsKey(copy) && !expectedIn(copy).equals(found.get(copy)))
                .findFirst()
                .map(this::describe);
        boolean isEnough = load.getPartitionsList().stream().allMatch(this::hasVerifiedMajority)
                && !obstacles.containsKey(MERGED_TABLE);
        if (difference.isEmpty() && !isEnough) {
            throw new AittaException.Unavailable(
                    ErrorReason.NO_QUORUM,
                    "too few replicas can be verified: " + String.join("; ", obstacles.values()));
        }
        return difference;
    }

    private boolean hasVerifiedMajority(Partition partition) {
        var voters = partition.getReplicasList().stream()
                .filter(replica -> replica.getRole() != Role.ROLE_LEARNER)
                .toList();
        return 2
                        * voters.stream()
                                .filter(voter -> found.containsKey(new Copy(partition.getPartition(), voter.getNode())))
                                .count()
                > voters.size();
    }

    private void readAll(List<Copy> ofNode) {
        try {
            ofNode.forEach(copy -> found.put(copy, read(copy)));
        } catch (AittaException failure) {
            if (failure.reason() != ErrorReason.NODE_NOT_UP && !Workers.mayPass(failure)) {
                throw failure;
            }
            obstacles.put(ofNode.get(0).node(), Exceptions.messageOf(failure));
        }
    }

    private RowTotals read(Copy copy) {
        var request = DigestRowsRequest.newBuilder()
                .setTable(load.getTable().getName())
                .setGeneration(load.getTable().getCreatedEpoch())
                .setPartition(copy.partition())
                .setNode(copy.node());
        var totals = RowTotals.getDefaultInstance();
        do {
            workers.check();
            var page = target.digest(request.build());
            totals = RowCounter.sum(totals, page.getTotals());
            request.setCursor(page.getCursor());
            advance(page.getTotals().getBytes());
        } while (!request.getCursor().isEmpty());
        return totals;
    }

    private synchronized void advance(long bytes) {
        long totalBytes =
                copies.stream().mapToLong(copy -> expectedIn(copy).getBytes()).sum();
        // A node that has failed reads some rows twice.
        doneBytes = Math.min(totalBytes, doneBytes + bytes);
        listener.verifying(doneBytes, totalBytes);
    }

    private RowTotals expectedIn(Copy copy) {
        return requireNonNull(expected.get(copy.partition()));
    }

    private String describe(Copy copy) {
        return (copy.node().equals(MERGED_TABLE)
                        ? "the table"
                        : "partition " + copy.partition() + " on node " + copy.node())
                + " has " + describe(requireNonNull(found.get(copy))) + ", but the load has written "
                + describe(expectedIn(copy));
    }

    private static String describe(RowTotals totals) {
        return totals.getRows() + " rows with the digest " + Long.toHexString(totals.getDigest());
    }
}
