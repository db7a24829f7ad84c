package io.aitta.tools.cli.command;

import io.aitta.client.AittaClient;
import io.aitta.client.Endpoint;
import io.aitta.proto.v1.AdminGrpc.AdminBlockingStub;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/** Keeps one client for each list of endpoints and security settings, so that a prompt connects only once. Not thread-safe. */
public final class Clients implements AutoCloseable {
    private record Key(List<Endpoint> endpoints, ConnectionSecurity security) {}

    private final Map<Key, AittaClient> clients = new HashMap<>();

    public AittaClient of(List<Endpoint> endpoints, ConnectionSecurity security) {
        return clients.computeIfAbsent(new Key(endpoints, security), key -> {
            var builder = AittaClient.builder().endpoints(endpoints);
            security.applyTo(builder);
            security.checkEndpoints(endpoints);
            return builder.build();
        });
    }

    /** @param timeout the timeout for the next call, measured from now */
    public static AdminBlockingStub admin(AittaClient client, Duration timeout) {
        return client.admin().withDeadlineAfter(timeout.toNanos(), TimeUnit.NANOSECONDS);
    }

    @Override
    public void close() {
        clients.values().forEach(AittaClient::close);
        clients.clear();
    }
}
