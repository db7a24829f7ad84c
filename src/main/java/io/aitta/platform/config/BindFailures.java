package io.aitta.platform.config;

import io.aitta.common.Exceptions;
import io.aitta.common.HostPort;
import java.net.BindException;
import java.net.UnknownHostException;
import java.nio.channels.UnresolvedAddressException;

/** Turns a bind failure into a readable error message. */
public final class BindFailures {
    private BindFailures() {}

    /** @param flag the command-line option for the port */
    public static ConfigException explained(String host, int port, String flag, Throwable failure) {
        String where = "cannot listen on " + HostPort.of(host, port) + ": ";
        for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
            String message = Exceptions.messageOf(cause);
            if (cause instanceof BindException && message.contains("in use")) {
                return new ResourceUnavailableException(
                        where + "another process has this port; stop that process, or choose another port with " + flag,
                        failure);
            }
            if (cause instanceof BindException && message.contains("ermission denied")) {
                return new ResourceUnavailableException(
                        where + "this process may not use ports below 1024; choose a higher port with " + flag,
                        failure);
            }
            if (cause instanceof BindException
                    || cause instanceof UnknownHostException
                    || cause instanceof UnresolvedAddressException) {
                return new ConfigException(
                        where
                                + "this name or address does not belong to this machine; choose another with --host, or listen on another with --bind",
                        failure);
            }
        }
        return new ConfigException(where + failure.getMessage() + "; choose another port with " + flag, failure);
    }
}
