package io.aitta.common;

/** Formats host and port pairs. */
public final class HostPort {
    private HostPort() {}

    /** Returns {@code host:port}, with an IPv6 address in brackets. */
    public static String of(String host, int port) {
        return (host.indexOf(':') >= 0 ? "[" + host + "]" : host) + ":" + port;
    }
}
