package io.aitta.api.redis;

import static java.util.Objects.requireNonNull;

import com.google.common.collect.Lists;
import io.aitta.api.ApiException;
import io.aitta.api.Routing;
import io.aitta.api.Tasks;
import io.aitta.common.Backoff;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.PartitionAccess.Acknowledgement;
import io.aitta.partition.replica.requests.PartitionAccess.GetReply;
import io.aitta.partition.replica.requests.PartitionAccess.ReadLevel;
import io.aitta.partition.replica.requests.PartitionAccess.Rejection;
import io.aitta.partition.replica.requests.PartitionAccess.Write;
import io.aitta.partition.replica.requests.PartitionAccess.WritePolicy;
import io.aitta.proto.v1.ErrorReason;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;

/**
 * Sends steps to their partitions, and stores in each its outcome or error. Redis clients do not retry after a transient
 * error, so reads are retried here until the deadline, and writes by their lanes. The futures never fail. Thread-safe.
 */
public record Steps(PartitionAccess partitions, Routing routing, Tasks tasks) {
    private static final Set<ErrorReason> RETRYABLE = Set.of(
            ErrorReason.NO_QUORUM,
            ErrorReason.NO_PRIMARY,
            ErrorReason.PARTITION_NOT_FOUND,
            ErrorReason.STOPPING,
            ErrorReason.DISK_STALLED,
            ErrorReason.OVERLOADED,
            ErrorReason.TOO_STALE);

    private static final Backoff BACKOFF_MILLIS = new Backoff(10, 200);

    /**
     * Runs a group of steps for one partition. If the first reads are slow or large, the remaining reads are not run,
     * and stay {@link Step#isPending pending}.
     *
     * @param group only reads, or only writes. The writes may be for several partitions, and still keep their order
     */
    CompletableFuture<Void> runFirst(List<Step> group, ReadLevel level, long deadlineNanos) {
        return group.get(0).isRead() ? read(group, level, deadlineNanos, true, 0) : write(group, deadlineNanos);
    }

    /** Runs all these reads, which may be for different partitions. */
    public CompletableFuture<Void> readAll(List<Step> steps, ReadLevel level, long deadlineNanos) {
        return CompletableFuture.allOf(
                steps.stream().collect(Collectors.groupingBy(step -> step.partition)).values().stream()
                        .map(group -> run(group, level, deadlineNanos))
                        .toArray(CompletableFuture[]::new));
    }

    /** Runs all steps of a group. */
    private CompletableFuture<Void> run(List<Step> group, ReadLevel level, long deadlineNanos) {
        return group.get(0).isRead() ? read(group, level, deadlineNanos, false, 0) : write(group, deadlineNanos);
    }

    /** Runs reads one partition after the other, so that none shows an older state than the read before it. */
    private CompletableFuture<Void> readInOrder(List<Step> steps, ReadLevel level, long deadlineNanos) {
        int end = 1;
        while (end < steps.size() && steps.get(end).partition.equals(steps.get(0).partition)) {
            end++;
        }
        var first = run(steps.subList(0, end), level, deadlineNanos);
        var rest = steps.subList(end, steps.size());
        return rest.isEmpty() ? first : first.thenCompose(done -> readInOrder(rest, level, deadlineNanos));
    }

    private CompletableFuture<Void> write(List<Step> group, long deadlineNanos) {
        var writes = group.stream().map(Step::write).toList();
        var missing = new AtomicInteger(writes.stream().mapToInt(Write::weight).sum());
        var done = new CompletableFuture<Void>();
        partitions.write(writes, Acknowledgement.QUORUM, deadlineNanos, WritePolicy.KEEP_TRYING, response -> {
            var step = group.get(response.position());
            step.onWriteResponse(response);
            if (group.size() > 1) {
                step.holdOutcome();
            }
            if (missing.addAndGet(-response.weight()) == 0) {
                done.complete(null);
            }
        });
        return done;
    }

    private CompletableFuture<Void> read(
            List<Step> group, ReadLevel level, long deadlineNanos, boolean acceptsPart, int retries) {
        var partition = group.get(0).partition;
        var gets = Lists.transform(group, step -> requireNonNull(step.read));
        var response = acceptsPart
                ? partitions.getFirst(partition, gets, level, deadlineNanos)
                : partitions.get(partition, gets, level, deadlineNanos);
        return response.toCompletableFuture()
                .thenCompose(reply -> {
                    if (reply instanceof GetReply.Found found) {
                        for (int i = 0; i < found.outcomes().size(); i++) {
                            group.get(i).onReadOutcome(found.outcomes().get(i));
                        }
                        return CompletableFuture.completedFuture(null);
                    }
                    if (Routing.isMisrouted(reply)) {
                        return redirect(group, level, deadlineNanos);
                    }
                    var rejection = (Rejection) reply;
                    var pause = Duration.ofMillis(BACKOFF_MILLIS.delay(retries));
                    if (!RETRYABLE.contains(rejection.reason())
                            || deadlineNanos - System.nanoTime() <= pause.toNanos()) {
                        throw ApiException.of(rejection);
                    }
                    var paused = new CompletableFuture<Void>();
                    tasks.after(pause, () -> paused.complete(null));
                    return paused.thenCompose(over -> read(group, level, deadlineNanos, acceptsPart, retries + 1));
                })
                .exceptionally(failure -> {
                    group.forEach(step -> step.error = ApiException.of(failure));
                    return null;
                });
    }

    private CompletableFuture<Void> redirect(List<Step> group, ReadLevel level, long deadlineNanos) {
        return routing.refresh(group.get(0).table, deadlineNanos)
                .thenComposeAsync(
                        newer -> {
                            var moved =
                                    group.stream().map(step -> step.in(newer)).toList();
                            // More reads than a pipeline's group are the parts of one command, and have no order.
                            var done = moved.size() > PartitionQueue.MAX_READS
                                    ? readAll(moved, level, deadlineNanos)
                                    : readInOrder(moved, level, deadlineNanos);
                            return done.thenRun(() -> {
                                for (int i = 0; i < group.size(); i++) {
                                    group.get(i).outcome = moved.get(i).outcome;
                                    group.get(i).error = moved.get(i).error;
                                }
                            });
                        },
                        tasks);
    }
}
