package io.aitta.platform.security;

import io.aitta.platform.config.ConfigException;
import io.aitta.platform.config.ResourceUnavailableException;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/**
 * Checks a node's address: it must not be open to other machines by accident, and the other nodes must be able to reach
 * it.
 */
public final class BindAddressValidator {
    private BindAddressValidator() {}

    /**
     * Checks that other machines cannot reach an unprotected node by accident.
     *
     * @param bind the address on which the ports listen. A name that cannot be resolved passes, because the ports cannot be opened
     *     on it anyway
     * @throws ConfigException if other machines can reach the node, its protection is incomplete, and
     *     {@code aitta.security.insecure} is off
     */
    static void check(String bind, SecuritySettings settings) {
        List<String> missing = missing(settings);
        if (missing.isEmpty() || settings.insecure() || isLoopback(bind)) {
            return;
        }
        throw new ConfigException("this node would listen on " + bind
                + " (--bind, or else --host), which other machines can reach, and there is no "
                + String.join(", no ", missing)
                + ": set them (see docs/operating/security.md), bind to 127.0.0.1, or use --insecure if nobody else can reach"
                + " this network");
    }

    /**
     * Checks that other nodes can reach this one. On many systems, the machine's own name has an address such as
     * 127.0.1.1, which only the machine itself can reach.
     *
     * @param seeds HOST:PORT of other nodes; names that cannot be resolved pass, and are checked when the node probes them
     * @throws ResourceUnavailableException if other nodes cannot reach this one. This may be temporary: a name can have
     *     such an address while there is no network
     */
    static void checkSeeds(String host, List<String> seeds) {
        InetAddress[] own = addresses(host);
        // If a name has several addresses, ports are bound to the first.
        if (own.length == 0 || !own[0].isLoopbackAddress()) {
            return;
        }
        List<String> elsewhere = seeds.stream()
                .filter(seed -> !isLoopback(seed.substring(0, seed.lastIndexOf(':'))))
                .toList();
        if (!elsewhere.isEmpty()) {
            throw new ResourceUnavailableException(unreachableFrom(host, elsewhere));
        }
    }

    /** The error for a node on a loopback address whose {@code seeds} are on other machines. */
    public static String unreachableFrom(String host, List<String> seeds) {
        return "aitta.node.host = " + host + " is an address that only this machine can reach, but"
                + " aitta.node.seeds has nodes on other machines: " + String.join(", ", seeds)
                + ". Set --host to the address by which they reach this one; if it is a name, correct /etc/hosts";
    }

    private static List<String> missing(SecuritySettings settings) {
        var missing = new ArrayList<String>();
        if (settings.tls().isEmpty()) {
            missing.add("TLS for clients (aitta.security.tls)");
        }
        if (settings.nodeTls().isEmpty()) {
            missing.add("TLS between nodes (aitta.security.node-tls)");
        }
        if (settings.tokens().isEmpty()) {
            missing.add("token file (aitta.security.token-file)");
        }
        return missing;
    }

    /** Whether only this machine can reach a name or address. True for a name that cannot be resolved. */
    public static boolean isLoopback(String host) {
        return Arrays.stream(addresses(host)).allMatch(InetAddress::isLoopbackAddress);
    }

    private static InetAddress[] addresses(String host) {
        try {
            return InetAddress.getAllByName(host);
        } catch (UnknownHostException unresolved) {
            return new InetAddress[0];
        }
    }
}
