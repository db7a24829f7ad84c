package io.aitta.redis.port;

import static java.util.Objects.requireNonNull;

import com.google.common.collect.Iterables;
import com.google.common.collect.Lists;
import io.aitta.api.ApiException;
import io.aitta.api.Routing;
import io.aitta.api.TableRoutes;
import io.aitta.api.Tasks;
import io.aitta.common.Backoff;
import io.aitta.kv.DividedRead;
import io.aitta.kv.ReadAttempts;
import io.aitta.kv.WatermarkReader;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.GetReply;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.SpanningReply;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WritePolicy;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ReadConsistency;
import io.aitta.redis.DataCommands;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Sends fragments to their partitions, and stores in each its outcome or error. Redis clients do not retry after a transient
 * error, so reads are retried here until the deadline, and writes by their lanes. The futures never fail. Thread-safe.
 */
public record FragmentSender(PartitionAccess partitions, Routing routing, Tasks tasks, WritingScripts writingScripts) {
    private static final Set<ErrorReason> RETRYABLE = Set.of(
            ErrorReason.NO_QUORUM,
            ErrorReason.NO_PRIMARY,
            ErrorReason.PARTITION_NOT_FOUND,
            ErrorReason.TABLE_PAUSED,
            ErrorReason.STOPPING,
            ErrorReason.DISK_STALLED,
            ErrorReason.OVERLOADED,
            ErrorReason.TOO_STALE);

    /**
     * A run of reads gets this fraction of the timeout. If a later read waits for a lock or an election, the first read still
     * has time to run alone.
     */
    private static final int RUN_TIMEOUT_DIVISOR = 4;

    private static final Backoff BACKOFF_MILLIS = new Backoff(10, 200);

    /**
     * Runs a group of fragments. If the first reads are slow or large, a key has just changed, or a read attempt is declined, the
     * remaining fragments are not run, and stay {@link Fragment#isPending pending}.
     *
     * @param group only reads, only read attempts, only read-only scripts, or only writes. They may be for several partitions, and still keep their order
     */
    CompletableFuture<Void> runFirst(List<Fragment> group, ReadLevel level, long deadlineNanos) {
        return switch (group.get(0).kind()) {
            case READ, STRONG_READ -> readFirst(group, level, deadlineNanos);
            case WRITE -> write(group, deadlineNanos);
            case SCRIPT -> readThroughLanes(group, deadlineNanos, 0);
            case WRITE_ATTEMPT, SCRIPT_ATTEMPT -> attempt(group, level, deadlineNanos, 0);
        };
    }

    private CompletableFuture<Void> readFirst(List<Fragment> group, ReadLevel level, long deadlineNanos) {
        var first = group.get(0);
        var leading = leadingOfOnePartition(group);
        var run = leading.size() < group.size() || first.isForCoordinator() && group.size() > 1
                ? divide(group)
                : List.<DividedRead>of();
        if (run.size() <= (first.isForCoordinator() ? 1 : leading.size())) {
            return read(leading, level, deadlineNanos, true, 0);
        }

        long now = System.nanoTime();
        return partitions
                .readAcross(first.partition, run, now + (deadlineNanos - now) / RUN_TIMEOUT_DIVISOR)
                .toCompletableFuture()
                .thenCompose(reply -> {
                    if (store(reply, group)) {
                        return CompletableFuture.completedFuture(null);
                    }
                    return first.isForCoordinator() && !(reply instanceof Rejection)
                            ? readThroughLanes(leading, deadlineNanos, 0)
                            : read(leading, level, deadlineNanos, true, 0);
                });
    }

    /**
     * Sends the read attempts of one partition. If the replica does not serve them, they become writes, whose lane waits out an
     * outage and follows a split. The attempts leave a quarter of the timeout for that. But an overloaded replica gets the
     * attempts again, because writes would only add to its traffic, and so does a sealed one.
     */
    private CompletableFuture<Void> attempt(List<Fragment> group, ReadLevel ofClient, long deadlineNanos, int retries) {
        boolean isStrong = ofClient.equals(ReadLevel.STRONG)
                || !Iterables.all(group, fragment -> DataCommands.mayBeStale(fragment.request));
        var gets = new ArrayList<GetOperation>(group.size());
        group.forEach(fragment -> gets.add(ReadAttempts.of(fragment.operation(), isStrong)));
        long attemptDeadline = deadlineNanos - (deadlineNanos - System.nanoTime()) / 4;
        var level = levelIn(group.get(0).table, isStrong ? ReadLevel.STRONG : ofClient);
        return partitions
                .getFirst(group.get(0).partition, gets, level, attemptDeadline)
                .toCompletableFuture()
                .thenCompose(reply -> {
                    if (reply instanceof GetReply.Found found) {
                        storeAttempts(found.outcomes(), group);
                        return CompletableFuture.completedFuture(null);
                    }
                    if (reply instanceof Rejection rejection && deservesSameAttempt(rejection, group.get(0).table)) {
                        if (hasTimeToRetry(retries, deadlineNanos)) {
                            return pause(retries)
                                    .thenCompose(over -> attempt(group, ofClient, deadlineNanos, retries + 1));
                        }
                        group.forEach(fragment -> fragment.error = ApiException.of(rejection));
                        return CompletableFuture.completedFuture(null);
                    }
                    group.forEach(Fragment::endAttempt);
                    return runFirst(group, ofClient, deadlineNanos);
                });
    }

    /** A Redis client cannot choose reads under the lease, so its table chooses for it. */
    private static ReadLevel levelIn(TableRoutes table, ReadLevel ofClient) {
        return ofClient.equals(ReadLevel.STRONG) && table.defaultConsistency() == ReadConsistency.READ_CONSISTENCY_LEASE
                ? ReadLevel.LEASE
                : ofClient;
    }

    private boolean deservesSameAttempt(Rejection rejection, TableRoutes table) {
        return rejection.reason() == ErrorReason.OVERLOADED
                || routing.isPausedBySwitch(table, ApiException.of(rejection))
                        && routing.now().successorOf(table).isEmpty();
    }

    /** Gives the first fragments their outcomes. A declined fragment stays pending as a write, and so do the fragments behind it. */
    private void storeAttempts(List<GetOutcome> outcomes, List<Fragment> group) {
        for (int i = 0; i < outcomes.size(); i++) {
            var fragment = group.get(i);
            fragment.readNanos = outcomes.get(i).getExecutionNanos();
            if (!outcomes.get(i).hasAttempt()) {
                if (outcomes.get(i).getDeclineMayRecur()) {
                    writingScripts.onDeclined(fragment.request);
                }
                fragment.endAttempt();
                return;
            }
            fragment.outcome = outcomes.get(i).getAttempt();
            writingScripts.onCompleted(fragment.request);
        }
    }

    private static List<Fragment> leadingOfOnePartition(List<Fragment> fragments) {
        int end = 1;
        while (end < fragments.size() && fragments.get(end).partition.equals(fragments.get(0).partition)) {
            end++;
        }
        return fragments.subList(0, end);
    }

    /** Divides the first reads, up to one that cannot be divided, or until they have enough keys for a round trip. */
    private static List<DividedRead> divide(List<Fragment> reads) {
        var run = new ArrayList<DividedRead>(reads.size());
        for (int gets = 0; run.size() < reads.size() && gets < WatermarkReader.MAX_GETS; ) {
            var divided = reads.get(run.size()).divided();
            if (divided == null) {
                break;
            }
            run.add(divided);
            gets += divided.parts().size();
        }
        return run;
    }

    /** Gives the first reads their outcomes, and returns whether there are any. */
    private static boolean store(SpanningReply reply, List<Fragment> reads) {
        var outcomes = reply instanceof SpanningReply.Served served ? served.outcomes() : List.<Outcome>of();
        for (int i = 0; i < outcomes.size(); i++) {
            reads.get(i).outcome = outcomes.get(i);
        }
        return !outcomes.isEmpty();
    }

    /** Runs all these reads, which may be for different partitions. */
    public CompletableFuture<Void> readAll(List<Fragment> fragments, ReadLevel level, long deadlineNanos) {
        return CompletableFuture.allOf(
                fragments.stream().collect(Collectors.groupingBy(fragment -> fragment.partition)).values().stream()
                        .map(group -> readInOrder(group, level, deadlineNanos))
                        .toArray(CompletableFuture[]::new));
    }

    /** Runs reads one partition after the other, so that none shows an older state than the read before it. */
    private CompletableFuture<Void> readInOrder(List<Fragment> fragments, ReadLevel level, long deadlineNanos) {
        int end = fragments.get(0).isForCoordinator()
                ? 1
                : leadingOfOnePartition(fragments).size();
        var first = read(fragments.subList(0, end), level, deadlineNanos, false, 0);
        var rest = fragments.subList(end, fragments.size());
        return rest.isEmpty() ? first : first.thenCompose(done -> readInOrder(rest, level, deadlineNanos));
    }

    /**
     * Sends writes to the generation of their table that is in service, and waits out a switch. Only the writes at the end of
     * the group are repeated, because a write must not take effect after one that follows it.
     */
    private CompletableFuture<Void> write(List<Fragment> planned, long deadlineNanos) {
        if (routing.isSwitching(planned.get(0).table) && Routing.hasTimeForSwitch(deadlineNanos)) {
            return routing.awaitSwitch(planned.get(0).table, deadlineNanos)
                    .thenComposeAsync(due -> write(planned, deadlineNanos), tasks);
        }
        var successor = routing.now().successorOf(planned.get(0).table);
        var routes = successor.orElse(planned.get(0).table);
        var group = successor.isEmpty()
                ? planned
                : planned.stream().filter(fragment -> !fragment.endsAtSwitch()).toList();
        return send(group, routes, deadlineNanos).thenCompose(done -> {
            int from = group.size();
            while (from > 0
                    && group.get(from - 1)
                            .isPausedBySwitch(routing, routes, group.get(0).isRepeatable())) {
                from--;
            }
            if (from == group.size() || !Routing.hasTimeForSwitch(deadlineNanos)) {
                return CompletableFuture.completedFuture(null);
            }
            var paused = group.subList(from, group.size());
            paused.forEach(Fragment::forgetResult);
            return routing.awaitSwitch(routes, deadlineNanos)
                    .thenComposeAsync(due -> write(paused, deadlineNanos), tasks);
        });
    }

    private CompletableFuture<Void> send(List<Fragment> group, TableRoutes routes, long deadlineNanos) {
        if (group.isEmpty()) {
            return CompletableFuture.completedFuture(null);
        }
        var writes = new ArrayList<Write>(group.size());
        try {
            // A fragment may wait in its pipeline for any time, so a merge may have paused its table since it was
            // planned.
            routing.now().requireInService(routes.name());
            group.forEach(fragment -> writes.add(fragment.write(routes, fragment.isRepeatable())));
        } catch (ApiException rejected) {
            group.forEach(fragment -> fragment.error = rejected);
            return CompletableFuture.completedFuture(null);
        }
        var missing = new AtomicInteger();
        writes.forEach(write -> missing.addAndGet(write.weight()));
        var done = new CompletableFuture<Void>();
        partitions.write(writes, Acknowledgement.QUORUM, deadlineNanos, WritePolicy.KEEP_TRYING, response -> {
            var fragment = group.get(response.position());
            fragment.onWriteResponse(response);

            if (group.size() > 1) {
                fragment.holdOutcome();
            }
            if (missing.addAndGet(-response.weight()) == 0) {
                done.complete(null);
            }
        });
        return done;
    }

    /** @param group reads of one partition, or reads across partitions, of which only the first may be served */
    private CompletableFuture<Void> read(
            List<Fragment> group, ReadLevel level, long deadlineNanos, boolean acceptsPart, int retries) {
        boolean spans = group.get(0).isForCoordinator();
        var affected = spans ? group.subList(0, 1) : group;
        var table = group.get(0).table;
        var successor = routing.now().successorOf(table);
        if (successor.isPresent()) {
            return redirect(affected, CompletableFuture.completedFuture(successor.get()), level, deadlineNanos)
                    .exceptionally(failure -> fail(affected, failure));
        }
        Function<Rejection, CompletableFuture<Void>> onRejection = rejection -> {
            if (Routing.isMisrouted(rejection)) {
                var newer = routing.refresh(table, deadlineNanos)
                        .exceptionally(failure ->
                                routing.now().successorOf(table).orElseThrow(() -> ApiException.of(failure)));
                return redirect(affected, newer, level, deadlineNanos);
            }
            if (routing.now().successorOf(table).isPresent()) {
                return read(group, level, deadlineNanos, acceptsPart, retries);
            }
            if (!RETRYABLE.contains(rejection.reason()) || !hasTimeToRetry(retries, deadlineNanos)) {
                throw ApiException.of(rejection);
            }
            return pause(retries).thenCompose(over -> read(group, level, deadlineNanos, acceptsPart, retries + 1));
        };
        var done = spans
                ? readAcross(group, deadlineNanos, onRejection)
                : readPartition(group, level, deadlineNanos, acceptsPart, onRejection);
        return done.exceptionally(failure -> fail(affected, failure));
    }

    private static @Nullable Void fail(List<Fragment> fragments, Throwable failure) {
        fragments.forEach(fragment -> fragment.error = ApiException.of(failure));
        return null;
    }

    private CompletableFuture<Void> readPartition(
            List<Fragment> group,
            ReadLevel level,
            long deadlineNanos,
            boolean acceptsPart,
            Function<Rejection, CompletableFuture<Void>> onRejection) {
        var partition = group.get(0).partition;
        var gets = Lists.transform(group, fragment -> requireNonNull(fragment.read));
        var inTable = levelIn(group.get(0).table, level);
        var response = acceptsPart
                ? partitions.getFirst(partition, gets, inTable, deadlineNanos)
                : partitions.get(partition, gets, inTable, deadlineNanos);
        return response.toCompletableFuture().thenCompose(reply -> {
            if (!(reply instanceof GetReply.Found found)) {
                return onRejection.apply((Rejection) reply);
            }
            for (int i = 0; i < found.outcomes().size(); i++) {
                group.get(i).onReadOutcome(found.outcomes().get(i));
            }
            return CompletableFuture.completedFuture(null);
        });
    }

    private CompletableFuture<Void> readAcross(
            List<Fragment> group, long deadlineNanos, Function<Rejection, CompletableFuture<Void>> onRejection) {
        var divided = group.get(0).divided();
        if (divided == null) {
            return readThroughLanes(group, deadlineNanos, 0);
        }
        return partitions
                .readAcross(group.get(0).partition, List.of(divided), deadlineNanos)
                .toCompletableFuture()
                .thenCompose(reply -> {
                    if (reply instanceof Rejection rejection) {
                        return onRejection.apply(rejection);
                    }
                    return store(reply, group)
                            ? CompletableFuture.completedFuture(null)
                            : readThroughLanes(group, deadlineNanos, 0);
                });
    }

    /**
     * Sends reads for the coordinator, or read-only scripts, in the same way as writes. The coordinator does not log their replies.
     * A read whose reply was lost is
     * repeated, and so are the reads behind it, which must not show an older state.
     */
    private CompletableFuture<Void> readThroughLanes(List<Fragment> group, long deadlineNanos, int retries) {
        return write(group, deadlineNanos).thenCompose(done -> {
            var repeated = group.stream()
                    .dropWhile(fragment -> !fragment.hasLostReply())
                    .toList();
            if (repeated.isEmpty() || !hasTimeToRetry(retries, deadlineNanos)) {
                return CompletableFuture.completedFuture(null);
            }
            repeated.forEach(Fragment::forgetResult);
            return pause(retries).thenCompose(over -> readThroughLanes(repeated, deadlineNanos, retries + 1));
        });
    }

    private static boolean hasTimeToRetry(int retries, long deadlineNanos) {
        return deadlineNanos - System.nanoTime() > TimeUnit.MILLISECONDS.toNanos(BACKOFF_MILLIS.delay(retries));
    }

    private CompletableFuture<Void> pause(int retries) {
        var paused = new CompletableFuture<Void>();
        tasks.after(Duration.ofMillis(BACKOFF_MILLIS.delay(retries)), () -> paused.complete(null));
        return paused;
    }

    private CompletableFuture<Void> redirect(
            List<Fragment> group, CompletableFuture<TableRoutes> routes, ReadLevel level, long deadlineNanos) {
        return routes.thenComposeAsync(
                newer -> {
                    var moved =
                            group.stream().map(fragment -> fragment.in(newer)).toList();
                    // A group above MAX_READS consists of the fragments of a single command, which may run in any
                    // order.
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
