package io.aitta.platform.config;

import com.sun.management.UnixOperatingSystemMXBean;
import java.lang.management.ManagementFactory;

/**
 * Divides up the process's file descriptor limit, so that clients cannot starve storage or connections to other nodes.
 * The JVM has already raised the soft limit to the hard limit.
 */
public final class FileDescriptorLimit {
    /** Descriptors reserved for the JVM itself: jars, logs and pipes. */
    private static final int OWN = 256;

    private FileDescriptorLimit() {}

    /** The maximum number of open files; {@link Integer#MAX_VALUE} if there is no limit or it is not known. */
    public static int most() {
        long most = ManagementFactory.getOperatingSystemMXBean() instanceof UnixOperatingSystemMXBean unix
                ? unix.getMaxFileDescriptorCount()
                : -1;
        return most < 0 ? Integer.MAX_VALUE : (int) Math.min(most, Integer.MAX_VALUE);
    }

    /** Caps a number of client connections at half of the limit. */
    public static int forClients(int wanted) {
        return share(wanted, 2);
    }

    /** Caps the number of files that the store keeps open at a quarter of the limit. */
    public static int forStore(int wanted) {
        return share(wanted, 4);
    }

    /**
     * Caps the number of connections to the HTTP port at an eighth of the limit. The last eighth is left for
     * connections to other nodes and for the journal.
     */
    public static int forHttp(int wanted) {
        return share(wanted, 8);
    }

    /** The most unauthenticated connections on each of the two ports for other nodes: a sixteenth of the limit. */
    public static int forHandshakes() {
        return share(Integer.MAX_VALUE, 16);
    }

    private static int share(int wanted, int part) {
        return Math.min(wanted, Math.max(16, (most() - OWN) / part));
    }
}
