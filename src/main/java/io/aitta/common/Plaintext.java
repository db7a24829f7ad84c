package io.aitta.common;

import com.google.common.net.InetAddresses;
import java.util.Map;

/**
 * The rule for every token or password that the client or a tool sends: without TLS, it goes only to loopback, and never
 * through a proxy, unless the user has allowed plaintext credentials.
 */
public final class Plaintext {
    /** The environment variable by which the user of a tool allows plaintext credentials. */
    public static final String VARIABLE = "AITTA_ALLOW_PLAINTEXT_CREDENTIALS";

    private Plaintext() {}

    /**
     * Whether the host is {@code localhost} or a loopback address. No name is resolved, because it could resolve to another
     * address by the time of the connection.
     *
     * @param host an IPv6 address may have brackets
     */
    public static boolean isLoopback(String host) {
        String bare = host.startsWith("[") && host.endsWith("]") ? host.substring(1, host.length() - 1) : host;
        return bare.equalsIgnoreCase("localhost")
                || !bare.contains("%")
                        && InetAddresses.isInetAddress(bare)
                        && InetAddresses.forString(bare).isLoopbackAddress();
    }

    public static boolean isAllowedBy(Map<String, String> environment) {
        return environment.getOrDefault(VARIABLE, "").matches("true|1");
    }

    /**
     * The error message of a tool.
     *
     * @param secret such as "the token"
     * @param useTls how to turn TLS on
     */
    public static String rejection(String secret, String host, String useTls) {
        return secret + " would be sent to " + host + " without TLS; " + useTls
                + ", or add --allow-plaintext-credentials if nobody else can read this network";
    }
}
