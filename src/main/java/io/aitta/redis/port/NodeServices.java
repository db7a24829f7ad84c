package io.aitta.redis.port;

import io.aitta.api.AdmissionControl;
import io.aitta.api.Call;
import io.aitta.api.Routing;
import io.aitta.api.TopologySource;
import io.aitta.common.NodeId;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.watch.ChangeAccess;
import io.aitta.platform.metrics.Metrics;
import io.aitta.proto.v1.Admin;
import io.aitta.redis.pubsub.Broadcaster;
import io.aitta.redis.pubsub.PubSub;
import io.aitta.redis.scripts.ScriptRegistry;
import java.time.Duration;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * The parts of the node that the port needs, and its time limits.
 *
 * @param admission limits the requests in flight across all ports, and provides the per-request limits
 * @param isStarting whether the node has yet to join its cluster or to replay its binlogs
 * @param deadline the maximum duration of one command
 * @param authenticationTimeout the time after which a connection is closed if its client must authenticate but has
 *     not
 */
public record NodeServices(
        NodeId self,
        PartitionAccess partitions,
        ChangeAccess changes,
        PubSub pubSub,
        ScriptRegistry scripts,
        ScanCursors cursors,
        Function<Call, Admin> admin,
        Routing routing,
        AdmissionControl admission,
        Metrics metrics,
        BooleanSupplier isStarting,
        Supplier<Duration> deadline,
        Duration authenticationTimeout) {
    public Broadcaster broadcaster() {
        return pubSub.broadcaster();
    }

    public TopologySource topology() {
        return routing.topology();
    }
}
