package io.aitta.integrations.compare;

import io.aitta.tools.cli.node.NodePlan;
import java.io.Closeable;
import java.io.EOFException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.net.ProtocolException;
import java.net.StandardSocketOptions;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedSelectorException;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;

/**
 * A Redis port for an {@link OpenLoop}, with a connection for each slot. Unlike {@link RedisStore}, it builds no objects for a
 * request: all keys and values have one length, so a request is a patched template, and a reply has a known size.
 */
final class RedisTarget implements OpenLoop.Target, Closeable {
    private static final String KEY = bulk(SteadyData.key(0));
    private static final String GET = "*2\r\n" + bulk("GET") + KEY;
    private static final String VALUE = bulk(SteadyData.value());

    /** The offsets in a request. GET and SET have the key at the same place. */
    private static final int KEY_END = GET.length() - 2;

    private static final int VALUE_START = GET.length() + VALUE.indexOf('\n') + 1;

    /** @param reply a correct reply. Only its length and its first two bytes, which tell it from nil and errors, are checked */
    private record Exchange(ByteBuffer request, String reply) {
        Exchange(String request, String reply) {
            this(ByteBuffer.allocateDirect(request.length()).put(request.getBytes(StandardCharsets.US_ASCII)), reply);
        }
    }

    private final Exchange get = new Exchange(GET, VALUE);
    private final Exchange set;
    private final Selector selector = Selector.open();
    private final List<Connection> connections = new ArrayList<>();

    /** @param waitsForReplica whether each write is followed by {@code WAIT 1 0}; see {@link Deployment#redis} */
    RedisTarget(int port, boolean waitsForReplica) throws IOException {
        String write = "*3\r\n" + bulk("SET") + KEY + VALUE;
        set = waitsForReplica ? new Exchange(write + "WAIT 1 0\r\n", "+OK\r\n:1\r\n") : new Exchange(write, "+OK\r\n");
        for (int slot = 0; slot < OpenLoop.SLOTS; slot++) {
            connections.add(new Connection(port));
        }
        OpenLoop.startThread("redis-replies", this::receive);
    }

    private static String bulk(String word) {
        return "$" + word.length() + "\r\n" + word + "\r\n";
    }

    @Override
    public void send(OpenLoop.Slot slot, boolean isWrite, int key) throws IOException {
        Exchange exchange = isWrite ? set : get;
        ByteBuffer request = exchange.request.clear();
        for (int digit = 1, rest = key; digit <= SteadyData.KEY_DIGITS; digit++, rest /= 10) {
            request.put(KEY_END - digit, (byte) ('0' + rest % 10));
        }
        if (isWrite) {
            SteadyData.putValue(request, VALUE_START);
        }
        Connection connection = connections.get(slot.number);
        connection.expected = exchange.reply;
        connection.waiting.set(slot);
        connection.channel.write(request);
        if (request.hasRemaining()) {
            throw new IOException("the socket buffer of an idle connection is full");
        }
    }

    private void receive() {
        try {
            while (true) {
                selector.select(key -> ((Connection) key.attachment()).receive());
            }
        } catch (ClosedSelectorException closed) {
            // This is how close() stops the thread.
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Override
    public void close() throws IOException {
        selector.close();
        connections.forEach(Connection::close);
    }

    private final class Connection {
        private final SocketChannel channel;
        private final ByteBuffer in = ByteBuffer.allocateDirect(1024);
        private final AtomicReference<OpenLoop.Slot> waiting = new AtomicReference<>();
        private volatile String expected = "";

        Connection(int port) throws IOException {
            channel = SocketChannel.open(new InetSocketAddress(NodePlan.HOST, port));
            // The server must have set up the connection before the measurement begins.
            var socket = channel.socket();
            socket.setSoTimeout((int) Trial.TIMEOUT.toMillis());
            socket.getOutputStream().write("PING\r\n".getBytes(StandardCharsets.US_ASCII));
            socket.getInputStream().readNBytes("+PONG\r\n".length());
            channel.setOption(StandardSocketOptions.TCP_NODELAY, true).configureBlocking(false);
            channel.register(selector, SelectionKey.OP_READ, this);
        }

        void receive() {
            try {
                if (channel.read(in) < 0) {
                    throw new EOFException("the server has closed the connection");
                }
                if (!isAsExpected()) {
                    throw new ProtocolException("unexpected reply " + StandardCharsets.UTF_8.decode(in.flip()));
                }
                if (in.position() == expected.length()) {
                    in.clear();
                    waiting.getAndSet(null).succeed();
                }
            } catch (IOException e) {
                // If no request waits, the next one fails at the closed channel.
                close();
                Optional.ofNullable(waiting.getAndSet(null)).ifPresent(slot -> slot.fail(e));
            }
        }

        private boolean isAsExpected() {
            return waiting.get() != null
                    && in.position() <= expected.length()
                    && (in.position() < 2 || in.get(0) == expected.charAt(0) && in.get(1) == expected.charAt(1));
        }

        void close() {
            try {
                channel.close();
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }
    }
}
