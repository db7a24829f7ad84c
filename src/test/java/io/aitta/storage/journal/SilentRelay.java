package io.aitta.storage.journal;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;

/** Forwards TCP connections on loopback, and can lose them as a firewall does: neither side learns of it. */
final class SilentRelay implements AutoCloseable {
    private final ServerSocket listener = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
    private final List<Socket> sockets = new CopyOnWriteArrayList<>();
    private final Set<Socket> silent = ConcurrentHashMap.newKeySet();

    SilentRelay(int serverPort) throws IOException {
        inBackground(() -> {
            while (!listener.isClosed()) {
                var client = listener.accept();
                var server = new Socket(listener.getInetAddress(), serverPort);
                sockets.addAll(List.of(client, server));
                inBackground(() -> forward(client, server));
                inBackground(() -> forward(server, client));
            }
        });
    }

    int port() {
        return listener.getLocalPort();
    }

    /** Stops reading from the open connections, and keeps them open. New connections work. */
    void loseConnections() {
        silent.addAll(sockets);
    }

    private void forward(Socket from, Socket to) throws IOException {
        to.setTcpNoDelay(true);
        var buffer = new byte[8192];
        while (true) {
            int length = from.getInputStream().read(buffer);
            if (silent.contains(from)) {
                return;
            }
            if (length < 0) {
                to.shutdownOutput();
                return;
            }
            to.getOutputStream().write(buffer, 0, length);
        }
    }

    private interface SocketWork {
        void run() throws IOException;
    }

    private static void inBackground(SocketWork work) {
        new Thread(() -> {
                    try {
                        work.run();
                    } catch (IOException closed) {
                        // A peer has reset the connection, or the relay was closed.
                    }
                })
                .start();
    }

    @Override
    public void close() throws IOException {
        listener.close();
        for (var socket : sockets) {
            socket.close();
        }
    }
}
