package io.aitta.testkit;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.BindException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.Map;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicInteger;

/** The six ports of a {@link TestNode}. */
public record NodePorts(int grpc, int cluster, int replication, int http, int redis, int sentinel) {
    // Ports are chosen below the ephemeral range. In that range, an outgoing connection could take a node's port while
    // the node is down.
    private static final int FIRST = 10_000;
    private static final int COUNT = 22_000;
    private static final int MAX_ATTEMPTS = 100;
    /** Ports are handed out in sequence, so that two nodes that have not started yet never get the same one. */
    private static final AtomicInteger NEXT =
            new AtomicInteger(ThreadLocalRandom.current().nextInt(COUNT));

    static NodePorts free(String host) {
        return new NodePorts(
                freePort(host), freePort(host), freePort(host), freePort(host), freePort(host), freePort(host));
    }

    private static int freePort(String host) {
        for (int attempt = 1; ; attempt++) {
            int port = FIRST + NEXT.getAndIncrement() % COUNT;
            try {
                new ServerSocket(port, 1, InetAddress.getByName(host)).close();
                return port;
            } catch (IOException e) {
                if (!(e instanceof BindException) || attempt == MAX_ATTEMPTS) {
                    throw new UncheckedIOException("no free port was found on " + host, e);
                }
            }
        }
    }

    /** The settings that give a node these ports. */
    Map<String, String> asSettings() {
        return Map.of(
                "aitta.grpc.port",
                "" + grpc,
                "aitta.node.cluster-port",
                "" + cluster,
                "aitta.node.replication-port",
                "" + replication,
                "aitta.http.port",
                "" + http,
                "aitta.redis.port",
                "" + redis,
                "aitta.sentinel.port",
                "" + sentinel);
    }
}
