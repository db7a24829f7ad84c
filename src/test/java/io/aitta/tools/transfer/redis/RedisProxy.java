package io.aitta.tools.transfer.redis;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.RedisReply;
import java.io.BufferedInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Stands between a client and a Redis server, and passes one request at a time to a handler. The client waits for the
 * reply meanwhile, so whatever the handler does happens at a known step of the client. All clients share one connection
 * to the server, and so one database.
 */
final class RedisProxy implements AutoCloseable {
    interface Handler {
        /** Returns the reply; empty to close the client's connection. */
        Optional<RedisReply> handle(List<ByteString> request) throws IOException;
    }

    private final ServerSocket listener = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
    private final Set<Socket> clients = ConcurrentHashMap.newKeySet();
    private final Socket server;
    private final InputStream replies;
    private final Handler handler;

    RedisProxy(InetSocketAddress address, Handler handler) throws IOException {
        this.handler = handler;
        server = new Socket(address.getAddress(), address.getPort());
        server.setTcpNoDelay(true);
        replies = new BufferedInputStream(server.getInputStream());
        start(this::accept);
    }

    int port() {
        return listener.getLocalPort();
    }

    RedisReply forward(List<ByteString> request) throws IOException {
        Resp.write(server.getOutputStream(), request);
        return Resp.read(replies);
    }

    /** Closes all clients' connections. Their requests that have not been handled are lost. */
    synchronized void disconnect() throws IOException {
        for (Socket client : clients) {
            client.close();
        }
        clients.clear();
    }

    private interface Loop {
        void run() throws IOException;
    }

    private static void start(Loop loop) {
        var thread = new Thread(
                () -> {
                    try {
                        loop.run();
                    } catch (IOException closed) {
                        // This is how each loop ends.
                    }
                },
                "redis-proxy");
        thread.setDaemon(true);
        thread.start();
    }

    private void accept() throws IOException {
        while (true) {
            Socket client = listener.accept();
            client.setTcpNoDelay(true);
            clients.add(client);
            start(() -> serve(client));
        }
    }

    private void serve(Socket client) throws IOException {
        try (client) {
            var in = new BufferedInputStream(client.getInputStream());
            while (true) {
                var request = Resp.read(in).getElementsList().stream()
                        .map(RedisReply::getText)
                        .toList();
                Optional<RedisReply> reply;
                synchronized (this) {
                    reply = client.isClosed() ? Optional.empty() : handler.handle(request);
                }
                if (reply.isEmpty()) {
                    return;
                }
                var out = new ByteArrayOutputStream();
                encode(reply.get(), out);
                out.writeTo(client.getOutputStream());
            }
        }
    }

    private static void encode(RedisReply reply, ByteArrayOutputStream out) throws IOException {
        String text = reply.getText().toString(StandardCharsets.ISO_8859_1);
        String head = switch (reply.getKind()) {
            case STATUS -> "+" + text;
            case ERROR -> "-" + text;
            case INTEGER -> ":" + reply.getInteger();
            case BULK -> "$" + text.length() + "\r\n" + text;
            case ARRAY -> "*" + reply.getElementsCount();
            case NIL_ARRAY -> "*-1";
            default -> "$-1";
        };
        out.write((head + "\r\n").getBytes(StandardCharsets.ISO_8859_1));
        for (RedisReply element : reply.getElementsList()) {
            encode(element, out);
        }
    }

    @Override
    public void close() throws IOException {
        listener.close();
        disconnect();
        server.close();
    }
}
