package io.aitta.orchestrator;

import io.aitta.topology.membership.SeedElection.Port;
import java.io.IOException;
import java.net.ConnectException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.UnknownHostException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/**
 * Finds out why another node is silent, by connecting to its cluster port. The other machine's kernel responds however
 * busy or paused the node is. Thread-safe.
 */
public final class PortProbe {
    private static final int TIMEOUT_MILLIS = 2_000;

    /** Resolves a host name. */
    @FunctionalInterface
    interface Resolver {
        InetAddress resolve(String host) throws UnknownHostException;
    }

    /**
     * @param cannotReachUs whether this node listens on a loopback address, and the probed node does not, so that it
     *     cannot connect back
     */
    record Result(Port port, boolean cannotReachUs) {}

    private final boolean isOnLoopback;
    private final String sourceHost;
    private final Resolver resolver;

    /**
     * @param address what this node's name resolved to when it opened its ports
     * @param sourceHost the address from which connections to other nodes are opened; empty means any
     */
    public PortProbe(InetAddress address, String sourceHost) {
        this(address, sourceHost, InetAddress::getByName);
    }

    PortProbe(InetAddress address, String sourceHost, Resolver resolver) {
        this.isOnLoopback = address.isLoopbackAddress();
        this.sourceHost = sourceHost;
        this.resolver = resolver;
    }

    /** Each probe has its own thread, because a name lookup can block for long. */
    CompletionStage<Result> probe(String hostAndPort) {
        return CompletableFuture.supplyAsync(() -> probeNow(hostAndPort), task -> {
            var thread = new Thread(task, "aitta-port-probe");
            thread.setDaemon(true);
            thread.start();
        });
    }

    private Result probeNow(String hostAndPort) {
        int colon = hostAndPort.lastIndexOf(':');
        try {
            InetAddress address = resolver.resolve(hostAndPort.substring(0, colon));
            var target = new InetSocketAddress(address, Integer.parseInt(hostAndPort.substring(colon + 1)));
            return new Result(connect(target), isOnLoopback && !address.isLoopbackAddress());
        } catch (UnknownHostException unknown) {
            return new Result(Port.UNRESOLVED, false);
        }
    }

    private Port connect(InetSocketAddress target) {
        try (var socket = new Socket()) {
            if (!sourceHost.isEmpty()) {
                socket.bind(new InetSocketAddress(sourceHost, 0));
            }
            socket.connect(target, TIMEOUT_MILLIS);
            return Port.OPEN;
        } catch (ConnectException refused) {
            return Port.CLOSED;
        } catch (IOException timeoutOrNoRoute) {
            return Port.UNREACHABLE;
        }
    }
}
