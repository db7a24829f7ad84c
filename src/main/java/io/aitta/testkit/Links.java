package io.aitta.testkit;

import com.google.common.util.concurrent.Uninterruptibles;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.Closeable;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;
import java.util.concurrent.ThreadLocalRandom;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/**
 * The network between the nodes of a test cluster, whose links can be cut and delayed. Clients are not affected.
 *
 * <p>Each node has two addresses in 127.0.0.0/8, which macOS has only as aliases. Other nodes connect to the first address, and this
 * proxy forwards their connections to the same port of the second, where the node really listens. The source address of a
 * connection tells which node has opened it. Thread-safe.
 */
public final class Links implements AutoCloseable {
    private static final int BUFFER_BYTES = 64 << 10;
    private static final String NETWORK = "127.0.1.";

    /** The difference between a node's two addresses. */
    private static final int HIDDEN_OFFSET = 100;

    /** The addresses of two nodes; their order does not matter. */
    private record Pair(String one, String other) {
        static Pair of(String a, String b) {
            return a.compareTo(b) < 0 ? new Pair(a, b) : new Pair(b, a);
        }
    }

    private final Object lock = new Object();

    @GuardedBy("lock")
    private final Set<Pair> cut = new HashSet<>();

    private final Map<Socket, Pair> sockets = new ConcurrentHashMap<>();
    private final Map<InetSocketAddress, ServerSocket> servers = new ConcurrentHashMap<>();
    private volatile boolean closed;
    private volatile long delayNanos;

    /**
     * Returns the first address of a node.
     *
     * @param number from 1 to {@code nodes}
     * @throws IllegalStateException if this machine lacks one of the node's addresses; the message has the command that adds them
     */
    static String hostOf(int number, int nodes) {
        for (int last : List.of(number, HIDDEN_OFFSET + number)) {
            try {
                new ServerSocket(0, 1, InetAddress.getByName(NETWORK + last)).close();
            } catch (IOException missing) {
                String all = IntStream.rangeClosed(1, nodes)
                        .mapToObj(node -> node + " " + (HIDDEN_OFFSET + node))
                        .collect(Collectors.joining(" "));
                throw new IllegalStateException(
                        "withLinks() needs two loopback addresses for each node, and this machine lacks " + NETWORK
                                + last
                                + ". On macOS, add them until the next reboot with: for i in " + all
                                + "; do sudo ifconfig lo0 alias " + NETWORK + "$i up; done",
                        missing);
            }
        }
        return NETWORK + number;
    }

    /**
     * Routes the connections of other nodes to a node through this proxy. {@link AittaExtension} does that itself.
     *
     * @param node has an address of its own, whose last number is at most 150
     * @return the settings with which the node must start
     */
    public Map<String, String> attach(TestNode node) {
        int last = node.host().lastIndexOf('.') + 1;
        String behind = node.host().substring(0, last)
                + (HIDDEN_OFFSET + Integer.parseInt(node.host().substring(last)));
        for (int port : List.of(node.ports().cluster(), node.ports().replication())) {
            servers.computeIfAbsent(new InetSocketAddress(node.host(), port), address -> open(address, behind));
        }
        return Map.of(
                "pekko.remote.artery.bind.hostname",
                behind,
                "pekko.remote.artery.advanced.tcp.outbound-client-hostname",
                node.host(),
                // The proxy accepts connections for nodes that are down or cut off, so they would be awaited for a
                // minute.
                "aitta.node.wait-for-peers",
                "10s");
    }

    private ServerSocket open(InetSocketAddress address, String behind) {
        try {
            var server = new ServerSocket(address.getPort(), 128, address.getAddress());
            var real = new InetSocketAddress(behind, address.getPort());
            daemon("link-to-" + address, () -> accept(server, address.getHostString(), real));
            return server;
        } catch (IOException e) {
            throw new UncheckedIOException("the link to " + address + " cannot be opened", e);
        }
    }

    /**
     * Delays the data on all links from now on. Each round trip varies by a tenth. One read in 200 takes two more round trips
     * and holds up what follows, as a packet does that TCP has to retransmit.
     *
     * @param roundTrip zero ends the delay
     * @throws IllegalArgumentException if it is negative
     */
    public void delay(Duration roundTrip) {
        if (roundTrip.isNegative()) {
            throw new IllegalArgumentException("a round trip must be zero or more, not " + roundTrip);
        }
        delayNanos = roundTrip.toNanos() / 2;
    }

    /**
     * Cuts the link between two nodes. As in a network that drops packets, their data is neither delivered nor rejected
     * until the link {@linkplain #heal() heals}.
     */
    public void cut(TestNode one, TestNode other) {
        synchronized (lock) {
            cut.add(Pair.of(one.host(), other.host()));
        }
    }

    /** Cuts the links between a node and all others. */
    public void isolate(TestNode node) {
        synchronized (lock) {
            cut.addAll(servers.keySet().stream()
                    .map(InetSocketAddress::getHostString)
                    .filter(host -> !host.equals(node.host()))
                    .map(host -> Pair.of(node.host(), host))
                    .toList());
        }
    }

    /** Breaks all open connections between two nodes, as a router does that has lost its state. They may connect again. */
    public void reset(TestNode one, TestNode other) {
        sockets.forEach((socket, pair) -> {
            if (pair.equals(Pair.of(one.host(), other.host()))) {
                close(socket);
            }
        });
    }

    /** Restores all links that are cut. A {@link #delay} stays. */
    public void heal() {
        synchronized (lock) {
            cut.clear();
            lock.notifyAll();
        }
    }

    private void accept(ServerSocket server, String address, InetSocketAddress real) {
        while (!closed) {
            try {
                var from = server.accept();
                var pair = Pair.of(from.getInetAddress().getHostAddress(), address);
                sockets.put(from, pair);
                daemon("link-from-" + pair, () -> connect(from, pair, real));
            } catch (IOException e) {
                if (!closed) {
                    throw new UncheckedIOException("the link to " + address + " broke", e);
                }
            }
        }
    }

    private void connect(Socket from, Pair pair, InetSocketAddress real) {
        var to = new Socket();
        try {
            awaitHealed(pair);
            sockets.put(to, pair);
            to.connect(real);
            from.setTcpNoDelay(true);
            to.setTcpNoDelay(true);
            daemon("link-back-" + pair, () -> forward(to, from, pair));
            forward(from, to, pair);
        } catch (IOException e) {
            // Nobody listens there, so the other side must see a closed connection.
            close(from);
            close(to);
        }
    }

    /**
     * From the first delay on, another thread writes the data, so that the delay does not limit the bandwidth. That thread
     * also ends the connection, because the end must not overtake the data.
     */
    private void forward(Socket from, Socket to, Pair pair) {
        var buffer = new byte[BUFFER_BYTES];
        var writer = Executors.newSingleThreadExecutor(task -> newDaemon("link-delay-" + pair, task));
        boolean wasDelayed = false;
        try {
            var in = from.getInputStream();
            for (int n = in.read(buffer); n >= 0; n = in.read(buffer)) {
                awaitHealed(pair);
                wasDelayed |= delayNanos > 0;
                if (wasDelayed) {
                    writer.execute(delayedWrite(Arrays.copyOf(buffer, n), to));
                } else {
                    to.getOutputStream().write(buffer, 0, n);
                }
            }
            awaitHealed(pair);
        } catch (IOException e) {
            // One side is gone, and so is the connection.
        } finally {
            writer.execute(() -> {
                close(from);
                close(to);
            });
            writer.shutdown();
        }
    }

    private Runnable delayedWrite(byte[] bytes, Socket to) {
        var random = ThreadLocalRandom.current();
        double factor = random.nextDouble(0.9, 1.1) + (random.nextInt(200) == 0 ? 4 : 0);
        long dueNanos = System.nanoTime() + (long) (factor * delayNanos);
        return () -> {
            Uninterruptibles.sleepUninterruptibly(Duration.ofNanos(dueNanos - System.nanoTime()));
            try {
                to.getOutputStream().write(bytes);
            } catch (IOException gone) {
                close(to);
            }
        };
    }

    private void awaitHealed(Pair pair) throws IOException {
        synchronized (lock) {
            while (cut.contains(pair)) {
                try {
                    lock.wait();
                } catch (InterruptedException e) {
                    throw new IOException("interrupted", e);
                }
                if (closed) {
                    throw new IOException("closed");
                }
            }
        }
    }

    private void close(Socket socket) {
        sockets.remove(socket);
        release(socket);
    }

    private static void release(Closeable socket) {
        try {
            socket.close();
        } catch (IOException e) {
            throw new UncheckedIOException("a socket does not close", e);
        }
    }

    @Override
    public void close() {
        closed = true;
        servers.values().forEach(Links::release);
        heal();
        sockets.keySet().forEach(this::close);
    }

    private static void daemon(String name, Runnable work) {
        newDaemon(name, work).start();
    }

    private static Thread newDaemon(String name, Runnable work) {
        var thread = new Thread(work, name);
        thread.setDaemon(true);
        return thread;
    }
}
