package io.aitta.api.leases;

import io.aitta.common.PartitionId;
import io.aitta.kv.leases.LeaseTimers;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.proto.record.v1.LeaseOperation;
import io.aitta.proto.record.v1.MutexOperation;
import io.aitta.proto.v1.Claim;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Sends an operation for each timer of this node's primaries that is {@linkplain LeaseTimers#due due}. The lanes put many of them into one
 * log entry or turn. Nothing is retried here, because a timer is due again until its row has changed. Thread-safe.
 */
public final class Expirations {
    /** How often {@link #tick} must be called. A silent holder's lease ends this much late. */
    public static final Duration INTERVAL = Duration.ofMillis(250);

    private static final Logger LOG = LoggerFactory.getLogger(Expirations.class);

    /** For each partition, so that one which is stuck delays no other. */
    private static final int MAX_IN_FLIGHT = 2_000;

    private final Function<String, LeaseSteps> tables;
    private final Map<PartitionId, Set<LeaseTimers.Name>> inFlight = new HashMap<>();
    private final LongAdder lostLeases = new LongAdder();
    private final LongAdder lostLocks = new LongAdder();

    public Expirations(Function<String, LeaseSteps> tables) {
        this.tables = tables;
    }

    public synchronized void tick(Map<PartitionId, LeaseTimers> primaries) {
        inFlight.values().removeIf(Set::isEmpty);
        primaries.forEach((partition, timers) -> {
            for (var due : timers.due(
                    MAX_IN_FLIGHT - inFlight.getOrDefault(partition, Set.of()).size())) {
                if (due.isLost()) {
                    (due.name().isLease() ? lostLeases : lostLocks).increment();
                }
                var open = inFlight.computeIfAbsent(partition, first -> ConcurrentHashMap.newKeySet());
                if (open.add(due.name())) {
                    check(tables.apply(partition.table()), due.name()).whenComplete((done, failure) -> {
                        open.remove(due.name());
                        if (failure != null) {
                            LOG.debug("A lease or lock of {} is left to a later attempt", partition, failure);
                        }
                    });
                }
            }
        });
    }

    private static CompletionStage<?> check(LeaseSteps steps, LeaseTimers.Name name) {
        if (name.isLease()) {
            return steps.end(LeaseOperation.newBuilder()
                    .setId(LeaseKeys.idIn(name.row()))
                    .setEnd(LeaseOperation.Ending.IF_OVER));
        }
        var claim = LeaseSteps.stored(Claim.newBuilder().setId(name.claim()).build());
        return steps.run(MutexOperation.Step.RELEASE_IF_OVER, LeaseKeys.nameIn(name.row()), claim);
    }

    /** How many leases have run out at this node's primaries. */
    public long lostLeases() {
        return lostLeases.sum();
    }

    /** How many holders of locks have run out of time at this node's primaries. */
    public long lostLocks() {
        return lostLocks.sum();
    }
}
