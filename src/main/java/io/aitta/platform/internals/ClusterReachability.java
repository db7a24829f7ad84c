package io.aitta.platform.internals;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.apache.pekko.cluster.ClusterEvent;
import org.apache.pekko.cluster.Reachability;
import org.apache.pekko.cluster.UniqueAddress;
import scala.jdk.javaapi.CollectionConverters;

/** Reads Pekko's internal event that says which member cannot reach which other member. */
public final class ClusterReachability {
    /** The failure detector of {@code observer} considers {@code subject} unreachable or terminated. */
    public record BrokenLink(UniqueAddress observer, UniqueAddress subject) {}

    private ClusterReachability() {}

    /** All links that are broken now; absent if the event is of another kind. */
    public static Optional<List<BrokenLink>> brokenLinksIn(ClusterEvent.ClusterDomainEvent event) {
        if (!(event instanceof ClusterEvent.ReachabilityChanged changed)) {
            return Optional.empty();
        }
        var links = new ArrayList<BrokenLink>();
        for (var record : CollectionConverters.asJava(changed.reachability().records())) {
            if (!record.status().equals(Reachability.Reachable$.MODULE$)) {
                links.add(new BrokenLink(record.observer(), record.subject()));
            }
        }
        return Optional.of(links);
    }
}
