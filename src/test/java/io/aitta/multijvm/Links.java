package io.aitta.multijvm;

import com.google.common.util.concurrent.Uninterruptibles;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.SequenceInputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.Arrays;
import java.util.Enumeration;
import java.util.HashSet;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadLocalRandom;

/**
 * A proxy for the connections between nodes, which can cut pairs of nodes off from each other. Each node has two addresses
 * in 127.0.0.0/8: other nodes connect to the first, and this class forwards their connections to the same port of the
 * second, where the node really listens. The source address of a connection tells which node has opened it. While a pair is
 * cut, its data is neither delivered nor rejected, as in a network that drops packets. It is delivered once the link
 * heals. It can also delay all data, as a long link does.
 */
final class Links implements AutoCloseable {
    private static final int BUFFER_BYTES = 64 << 10;

    /** The addresses of two nodes; their order does not matter. */
    private record Pair(String one, String other) {
        static Pair of(String a, String b) {
            return a.compareTo(b) < 0 ? new Pair(a, b) : new Pair(b, a);
        }
    }

    private final Object lock = new Object();
    private final Set<Pair> cut = new HashSet<>();
    private final Map<Socket, Pair> sockets = new ConcurrentHashMap<>();
    private final Set<ServerSocket> servers = ConcurrentHashMap.newKeySet();
    private volatile boolean closed;
    private volatile long delayNanos;

    /** @param bytes empty at the end of the stream */
    private record Chunk(byte[] bytes, long dueNanos) {}

    /**
     * Opens a port on which other nodes reach a node.
     *
     * @param address the address that other nodes use
     * @param realAddress the address where the node listens, on the same port
     */
    void open(String address, int port, String realAddress) throws IOException {
        var server = new ServerSocket(port, 128, InetAddress.getByName(address));
        servers.add(server);
        var real = new InetSocketAddress(realAddress, port);
        daemon("link-to-" + address, () -> accept(server, address, real));
    }

    /**
     * Delays the connections that are opened from now on. Each round trip varies by a tenth. One read in 200 takes two more
     * round trips and holds up what follows, as a packet does that TCP has to retransmit.
     */
    void delay(Duration roundTrip) {
        delayNanos = roundTrip.toNanos() / 2;
    }

    void cut(String a, String b) {
        synchronized (lock) {
            cut.add(Pair.of(a, b));
        }
    }

    /** Breaks all open connections between two nodes, as a router does that has lost its state. */
    void reset(String a, String b) {
        sockets.forEach((socket, pair) -> {
            if (pair.equals(Pair.of(a, b))) {
                close(socket);
            }
        });
    }

    /** All pairs can talk again. */
    void heal() {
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
                    throw new AssertionError("the link to " + address + " broke", e);
                }
            }
        }
    }

    private void connect(Socket from, Pair pair, InetSocketAddress real) {
        try {
            awaitHealed(pair);
            var to = new Socket();
            sockets.put(to, pair);
            to.connect(real);
            from.setTcpNoDelay(true);
            to.setTcpNoDelay(true);
            daemon("link-back-" + pair, () -> forward(to, from, pair));
            forward(from, to, pair);
        } catch (IOException e) {
            close(from); // nobody listens there, so the other side must see a closed connection
        }
    }

    private void forward(Socket from, Socket to, Pair pair) {
        var buffer = new byte[BUFFER_BYTES];
        try (InputStream in = delayNanos == 0 ? from.getInputStream() : delayed(from.getInputStream());
                OutputStream out = to.getOutputStream()) {
            for (int n = in.read(buffer); n >= 0; n = in.read(buffer)) {
                awaitHealed(pair);
                out.write(buffer, 0, n);
            }
            awaitHealed(pair); // a cut link does not deliver the end of a connection either
        } catch (IOException e) {
            // One side is gone, and so is the connection.
        } finally {
            close(from);
            close(to);
        }
    }

    /** Reads ahead on another thread, so that the delay does not limit the bandwidth. */
    private InputStream delayed(InputStream in) {
        var chunks = new LinkedBlockingQueue<Chunk>();
        daemon("link-delay", () -> readAhead(in, chunks));
        return new SequenceInputStream(new Enumeration<>() {
            private boolean hasEnded;

            @Override
            public boolean hasMoreElements() {
                return !hasEnded;
            }

            @Override
            public InputStream nextElement() {
                var chunk = Uninterruptibles.takeUninterruptibly(chunks);
                Uninterruptibles.sleepUninterruptibly(Duration.ofNanos(chunk.dueNanos() - System.nanoTime()));
                hasEnded = chunk.bytes().length == 0;
                return new ByteArrayInputStream(chunk.bytes());
            }
        }) {
            /** The superclass would read to the end of the stream. */
            @Override
            public void close() throws IOException {
                in.close();
            }
        };
    }

    private void readAhead(InputStream in, Queue<Chunk> chunks) {
        var buffer = new byte[BUFFER_BYTES];
        var random = ThreadLocalRandom.current();
        try {
            for (int n = in.read(buffer); n >= 0; n = in.read(buffer)) {
                double factor = random.nextDouble(0.9, 1.1) + (random.nextInt(200) == 0 ? 4 : 0);
                chunks.add(new Chunk(Arrays.copyOf(buffer, n), System.nanoTime() + (long) (factor * delayNanos)));
            }
        } catch (IOException e) {
            // One side is gone, and so is the connection.
        } finally {
            chunks.add(new Chunk(new byte[0], System.nanoTime() + delayNanos));
        }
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
        try {
            socket.close();
        } catch (IOException e) {
            throw new AssertionError("a socket does not close", e);
        }
    }

    @Override
    public void close() throws IOException {
        closed = true;
        for (var server : servers) {
            server.close();
        }
        heal();
        sockets.keySet().forEach(this::close);
    }

    private static void daemon(String name, Runnable work) {
        var thread = new Thread(work, name);
        thread.setDaemon(true);
        thread.start();
    }
}
