package io.aitta.api.admin;

import io.aitta.api.TopologySource;
import io.aitta.proto.v1.Topology;
import io.aitta.proto.v1.WatchTopologyRequest;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.UnaryOperator;
import org.apache.pekko.NotUsed;
import org.apache.pekko.japi.function.Creator;
import org.apache.pekko.japi.function.Function;
import org.apache.pekko.stream.OverflowStrategy;
import org.apache.pekko.stream.javadsl.Source;
import org.apache.pekko.stream.javadsl.SourceQueueWithComplete;
import org.jspecify.annotations.Nullable;

/**
 * Streams the topology to a client: first the current one, then a new one after each change. If the client wants
 * differences, it gets only the changes after the first message. A slow client skips intermediate topologies, and its
 * next difference covers them. At most two topologies wait for each client. Thread-safe.
 */
final class TopologyWatch {
    /** Stands for an interval without a new topology. Compared by identity. */
    private static final Topology IDLE = Topology.newBuilder().build();

    private final TopologySource topology;
    private final Duration idleInterval;
    /** The last difference that was computed. Most watchers need the same one. */
    private volatile @Nullable Difference lastDifference;

    private record Difference(Topology base, Topology now, Topology changes) {}

    /** @param idleInterval how often an idle stream of differences gets an empty difference */
    TopologyWatch(TopologySource topology, Duration idleInterval) {
        this.idleInterval = idleInterval;
        this.topology = topology;
    }

    /**
     * @param visible reduces a topology to the part that the client may see. An idle stream applies it again, because
     *     grants can change without a new topology
     */
    Source<Topology, NotUsed> watchTopology(WatchTopologyRequest request, UnaryOperator<Topology> visible) {
        return Source.<Topology>queue(1, OverflowStrategy.dropHead())
                .mapMaterializedValue(this::feed)
                .keepAlive(idleInterval, () -> IDLE)
                .statefulMapConcat(changesAbove(request.getKnownEpoch(), request.getDifferences(), visible));
    }

    private NotUsed feed(SourceQueueWithComplete<Topology> queue) {
        TopologySource.Subscription subscription = topology.subscribe(queue::offer);
        queue.watchCompletion().whenComplete((done, failure) -> subscription.close());
        Topology offered;
        do {
            offered = topology.current();
            queue.offer(offered);
            // This offer may have displaced a newer topology that arrived concurrently, so check again.
        } while (offered != topology.current());
        return NotUsed.getInstance();
    }

    /**
     * Creates the stream stage that drops duplicate and outdated topologies, and converts the rest to differences if
     * the client wants them. Duplicates occur when an update races with the initial topology.
     */
    private Creator<Function<Topology, Iterable<Topology>>> changesAbove(
            long knownEpoch, boolean differences, UnaryOperator<Topology> visible) {
        return () -> {
            var sent = new Object() {
                Optional<Topology> last = Optional.empty();
            };
            return offered -> {
                Topology whole = offered == IDLE ? topology.current() : offered;
                Topology next = visible.apply(whole);
                boolean isNews = sent.last
                        .map(last -> next.getEpoch() >= last.getEpoch() && !next.equals(last))
                        .orElse(knownEpoch == 0 || next.getEpoch() > knownEpoch);
                if (!isNews) {
                    return sent
                            .last
                            .filter(last -> offered == IDLE && differences)
                            .map(last -> changes(last, last, next == whole))
                            .stream()
                            .toList();
                }
                Topology message =
                        differences && sent.last.isPresent() ? changes(sent.last.get(), next, next == whole) : next;
                sent.last = Optional.of(next);
                return List.of(message);
            };
        };
    }

    /** @param isShared whether other watchers have the same topologies */
    private Topology changes(Topology base, Topology now, boolean isShared) {
        if (!isShared) {
            return TopologyDiff.between(base, now);
        }
        Difference known = lastDifference;
        if (known == null || known.base() != base || known.now() != now) {
            known = new Difference(base, now, TopologyDiff.between(base, now));
            lastDifference = known;
        }
        return known.changes();
    }
}
