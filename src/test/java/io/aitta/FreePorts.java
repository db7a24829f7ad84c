package io.aitta;

import java.io.IOException;
import java.net.BindException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicInteger;

/** Finds ports for servers that cannot choose their own. Thread-safe. */
public final class FreePorts {
    // Below the test kit's range, and below the ephemeral one, in which another socket could take the port before the
    // server does.
    private static final int FIRST = 2_000;
    private static final int COUNT = 5_000;
    private static final int MAX_ATTEMPTS = 100;
    private static final AtomicInteger NEXT =
            new AtomicInteger(ThreadLocalRandom.current().nextInt(COUNT));

    private FreePorts() {}

    /** Returns a port of the loopback address that is free now. Successive calls return different ports. */
    public static int next() throws IOException {
        for (int attempt = 1; ; attempt++) {
            try (var socket =
                    new ServerSocket(FIRST + NEXT.getAndIncrement() % COUNT, 1, InetAddress.getLoopbackAddress())) {
                return socket.getLocalPort();
            } catch (BindException taken) {
                if (attempt == MAX_ATTEMPTS) {
                    throw taken;
                }
            }
        }
    }
}
