package io.aitta.node;

import io.aitta.platform.config.Settings;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Chooses the ports that are configured as 0, and keeps them for a node across its restarts. A restart closes the ports
 * for seconds, and meanwhile Linux would give them to any other program that asks for a free port.
 *
 * <p>Each port is held by a socket that is bound with {@code SO_REUSEADDR} and never listens. The node's server can bind
 * the same port, and connections are refused while that server is closed. Only Linux allows such a second bind, so
 * nothing is reserved on other systems.
 */
final class PortReservation implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(PortReservation.class);

    private final List<Socket> sockets = new ArrayList<>();

    /** The reserved ports, by the key of their setting. */
    private final Map<String, Integer> ports = new HashMap<>();

    PortReservation(Settings settings) {
        if (!"Linux".equals(System.getProperty("os.name"))) {
            return;
        }
        String forNodes = NodeSystem.bindHost(settings.config(), settings.node());
        for (String key : Ports.FREE.asSettings().keySet()) {
            if (isAnyPort(settings, key)) {
                reserve(
                        key,
                        key.startsWith("aitta.node.")
                                ? forNodes
                                : settings.node().bind());
            }
        }
    }

    private static boolean isAnyPort(Settings settings, String key) {
        return settings.config().getString(key).equals("0");
    }

    private void reserve(String key, String host) {
        var socket = new Socket();
        sockets.add(socket);
        try {
            socket.setReuseAddress(true);
            socket.bind(new InetSocketAddress(host, 0));
            ports.put(key, socket.getLocalPort());
        } catch (IOException e) {
            // The server fails at the same address, with a message that names the option to correct.
            LOG.debug("No port of {} can be reserved for {}", host, key, e);
        }
    }

    /** The settings with the reserved ports in place of 0. */
    Settings applyTo(Settings settings) {
        var chosen = new HashMap<>(ports);
        chosen.keySet().removeIf(key -> !isAnyPort(settings, key));
        return chosen.isEmpty() ? settings : settings.with(chosen);
    }

    @Override
    public void close() throws IOException {
        for (var socket : sockets) {
            socket.close();
        }
    }
}
