package io.aitta.client;

import java.net.URI;
import java.net.URISyntaxException;
import java.util.ArrayList;
import java.util.List;

/**
 * The address of a node's gRPC port.
 *
 * @param host a name or an address; an IPv6 address without its brackets. A name may have underscores, but the JDK
 *     cannot verify a TLS certificate for such a name
 * @param port 1 to 65,535
 */
public record Endpoint(String host, int port) {
    public Endpoint {
        if (host.isBlank() || port < 1 || port > 65_535 || !isHost(host)) {
            throw new IllegalArgumentException("not an endpoint: '" + host + ":" + port + "', expected HOST:PORT");
        }
    }

    /** Returns whether the host has a valid form: names have only letters, digits, '-', '_' and '.'. */
    private static boolean isHost(String host) {
        try {
            // URI rejects the underscores that Docker Compose puts into names.
            var uri = new URI(null, null, host.replace('_', 'x'), 1, null, null, null);
            // After a '/' or '?', the port would belong to the path or the query.
            return uri.getHost() != null && uri.getPort() == 1;
        } catch (URISyntaxException notAHost) {
            return false;
        }
    }

    /**
     * Parses {@code host:port} or {@code [ipv6]:port}.
     *
     * @throws IllegalArgumentException if the text is malformed; the message says what is wrong
     */
    public static Endpoint parse(String text) {
        String trimmed = text.strip();
        int colon = trimmed.lastIndexOf(':');
        String host = colon < 0 ? trimmed : trimmed.substring(0, colon);
        if (host.startsWith("[") && host.endsWith("]")) {
            host = host.substring(1, host.length() - 1);
        } else if (host.indexOf(':') >= 0) {
            throw notAnEndpoint(text);
        }
        try {
            return new Endpoint(host, Integer.parseInt(trimmed.substring(colon + 1)));
        } catch (IllegalArgumentException e) {
            throw notAnEndpoint(text);
        }
    }

    /** Parses a comma-separated list of one or more endpoints. */
    public static List<Endpoint> parseList(String text) {
        var endpoints = new ArrayList<Endpoint>();
        for (String part : text.split(",", -1)) {
            endpoints.add(parse(part));
        }
        return endpoints;
    }

    private static IllegalArgumentException notAnEndpoint(String text) {
        return new IllegalArgumentException(
                "'" + text.strip() + "' is not an endpoint; expected HOST:PORT with a port of 1 to 65535");
    }

    @Override
    public String toString() {
        return (host.indexOf(':') >= 0 ? "[" + host + "]" : host) + ":" + port;
    }
}
