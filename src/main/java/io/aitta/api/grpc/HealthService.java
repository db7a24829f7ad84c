package io.aitta.api.grpc;

import io.aitta.api.ApiException;
import io.aitta.common.OutsideText;
import io.aitta.proto.v1.ErrorReason;
import io.grpc.health.v1.Health;
import io.grpc.health.v1.HealthCheckRequest;
import io.grpc.health.v1.HealthCheckResponse;
import io.grpc.health.v1.HealthCheckResponse.ServingStatus;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.apache.pekko.NotUsed;
import org.apache.pekko.stream.javadsl.Source;

/**
 * The standard grpc.health.v1.Health service: SERVING while the node is ready. All services of the node share one
 * status, also under the empty name, which means the node itself, and under {@code cluster/ID}. With that name, a client
 * finds out whether an address belongs to its cluster before it sends a token there.
 *
 * @param ready must be cheap and never block
 * @param clusterId empty until the node has a topology
 */
record HealthService(BooleanSupplier ready, Set<String> services, Supplier<String> clusterId) implements Health {
    /** The interval at which watchers are notified of status changes. */
    private static final Duration WATCH_INTERVAL = Duration.ofMillis(500);

    @Override
    public CompletionStage<HealthCheckResponse> check(HealthCheckRequest request) {
        ServingStatus status = status(request.getService());
        if (status == ServingStatus.SERVICE_UNKNOWN) {
            throw ApiException.of(
                    ErrorReason.SERVICE_NOT_FOUND,
                    "there is no service '" + OutsideText.name(request.getService()) + "' here; there are "
                            + String.join(", ", services.stream().sorted().toList()));
        }
        return CompletableFuture.completedFuture(response(status));
    }

    @Override
    public Source<HealthCheckResponse, NotUsed> watch(HealthCheckRequest request) {
        return Source.tick(Duration.ZERO, WATCH_INTERVAL, request.getService())
                .map(this::status)
                .statefulMapConcat(() -> {
                    var last = new ServingStatus[1];
                    return status -> {
                        boolean changed = status != last[0];
                        last[0] = status;
                        return changed ? List.of(response(status)) : List.of();
                    };
                })
                .mapMaterializedValue(tick -> NotUsed.getInstance());
    }

    private ServingStatus status(String service) {
        if (!service.isEmpty() && !services.contains(service) && !service.equals("cluster/" + clusterId.get())) {
            return ServingStatus.SERVICE_UNKNOWN;
        }
        return ready.getAsBoolean() ? ServingStatus.SERVING : ServingStatus.NOT_SERVING;
    }

    private static HealthCheckResponse response(ServingStatus status) {
        return HealthCheckResponse.newBuilder().setStatus(status).build();
    }
}
