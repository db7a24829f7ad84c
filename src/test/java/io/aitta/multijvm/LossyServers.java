package io.aitta.multijvm;

import io.aitta.Await;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.ProxySelector;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketAddress;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Collectors;

/**
 * A bad network between the clients of this process and a cluster. From time to time, a connection stops delivering
 * responses, and breaks a little later. So the cluster executes a request, but the client does not get the response and has
 * to retry.
 *
 * <p>This class is an HTTP proxy, which gRPC finds through the proxy settings of this Java VM. Only connections that are
 * opened while an instance exists go through it.
 */
final class LossyServers implements AutoCloseable {
    private static final int BUFFER_BYTES = 64 << 10;
    /** Pause between two connections that are broken. */
    private static final Duration PAUSE = Duration.ofMillis(100);
    /** How long a connection accepts requests without delivering responses, before it is broken. */
    private static final Duration SILENCE = Duration.ofMillis(50);

    /** The connection of a client to this proxy, and the one from this proxy to the node. */
    private static final class Connection {
        final Socket client;
        final Socket node;
        volatile boolean silent;
        volatile boolean lost;

        Connection(Socket client, Socket node) {
            this.client = client;
            this.node = node;
        }
    }

    private final ProxySelector before = ProxySelector.getDefault();
    private final Random random;
    private final ServerSocket server;
    private final Set<Connection> connections = ConcurrentHashMap.newKeySet();
    private final AtomicLong responsesLost = new AtomicLong();
    private volatile boolean closed;

    private LossyServers(Set<String> addresses, Random random) throws IOException {
        this.random = random;
        server = new ServerSocket(0, 128, InetAddress.getLoopbackAddress());
        daemon("lossy-server", this::accept);
        ProxySelector.setDefault(new Selector(addresses));
    }

    /** Creates a proxy for all connections that are opened from now on. */
    static LossyServers before(Cluster cluster, Random random) {
        try {
            var addresses = cluster.nodes().stream().map(node -> node.host()).collect(Collectors.toSet());
            return new LossyServers(addresses, new Random(random.nextLong()));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Starts to break connections. Before this call, nothing is lost. */
    void beginToLose() {
        daemon("lossy-trouble", this::trouble);
    }

    /** How many connections broke after a response was lost on them. */
    long responsesLost() {
        return responsesLost.get();
    }

    private final class Selector extends ProxySelector {
        private final Set<String> addresses;

        Selector(Set<String> addresses) {
            this.addresses = addresses;
        }

        @Override
        public List<Proxy> select(URI uri) {
            return addresses.contains(uri.getHost())
                    ? List.of(new Proxy(Proxy.Type.HTTP, server.getLocalSocketAddress()))
                    : before.select(uri);
        }

        @Override
        public void connectFailed(URI uri, SocketAddress address, IOException why) {
            before.connectFailed(uri, address, why);
        }
    }

    // ---- the connections ----------------------------------------------------------------------------------------

    private void accept() {
        while (!closed) {
            try {
                var client = server.accept();
                daemon("lossy-client", () -> connect(client));
            } catch (IOException e) {
                if (!closed) {
                    throw new AssertionError("the server broke", e);
                }
            }
        }
    }

    private void connect(Socket client) {
        var node = new Socket();
        try {
            node.connect(destination(client));
            client.setTcpNoDelay(true);
            node.setTcpNoDelay(true);
            client.getOutputStream().write("HTTP/1.1 200 OK\r\n\r\n".getBytes(StandardCharsets.US_ASCII));
        } catch (IOException e) {
            close(client); // nobody listens there, so the client must see a closed connection
            close(node);
            return;
        }
        var connection = new Connection(client, node);
        connections.add(connection);
        daemon("lossy-responses", () -> forwardResponses(connection));
        forwardRequests(connection);
    }

    /** Reads the request to an HTTP proxy: {@code CONNECT host:port HTTP/1.1}, some headers, and an empty line. */
    private static InetSocketAddress destination(Socket client) throws IOException {
        var text = new StringBuilder();
        while (text.indexOf("\r\n\r\n") < 0) {
            int next = client.getInputStream().read();
            if (next < 0) {
                throw new IOException("no request: " + text);
            }
            text.append((char) next);
        }
        var place = text.toString().split(" ")[1].split(":");
        return new InetSocketAddress(place[0], Integer.parseInt(place[1]));
    }

    private void forwardRequests(Connection connection) {
        var buffer = new byte[BUFFER_BYTES];
        try (InputStream in = connection.client.getInputStream();
                OutputStream out = connection.node.getOutputStream()) {
            for (int n = in.read(buffer); n >= 0; n = in.read(buffer)) {
                out.write(buffer, 0, n);
            }
        } catch (IOException e) {
            // One side is gone, and so is the connection.
        } finally {
            end(connection);
        }
    }

    private void forwardResponses(Connection connection) {
        var buffer = new byte[BUFFER_BYTES];
        try (InputStream in = connection.node.getInputStream();
                OutputStream out = connection.client.getOutputStream()) {
            for (int n = in.read(buffer); n >= 0; n = in.read(buffer)) {
                if (connection.silent) {
                    connection.lost = true;
                } else {
                    out.write(buffer, 0, n);
                }
            }
        } catch (IOException e) {
            // One side is gone, and so is the connection.
        } finally {
            end(connection);
        }
    }

    // ---- the faults ---------------------------------------------------------------------------------------------

    private void trouble() {
        while (!closed) {
            Await.pass(PAUSE);
            var all = List.copyOf(connections);
            if (!all.isEmpty()) {
                var connection = all.get(random.nextInt(all.size()));
                connection.silent = true;
                Await.pass(SILENCE);
                if (connection.lost) {
                    responsesLost.incrementAndGet();
                }
                end(connection);
            }
        }
    }

    private void end(Connection connection) {
        connections.remove(connection);
        close(connection.client);
        close(connection.node);
    }

    private static void close(Socket socket) {
        try {
            socket.close();
        } catch (IOException e) {
            throw new AssertionError("a socket does not close", e);
        }
    }

    /** Restores the proxy settings, and breaks all connections that go through this proxy. */
    @Override
    public void close() {
        closed = true;
        ProxySelector.setDefault(before);
        close(server);
        connections.forEach(this::end);
    }

    private static void close(ServerSocket server) {
        try {
            server.close();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static void daemon(String name, Runnable work) {
        var thread = new Thread(work, name);
        thread.setDaemon(true);
        thread.start();
    }
}
