package io.aitta.node;

import io.aitta.platform.config.DurableFile;
import io.aitta.platform.config.NodeSettings;
import io.aitta.platform.security.BindAddressValidator;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The operator's permission for an empty node to bootstrap a cluster alone. Such a node cannot tell its first start from a
 * lost disk. If nodes on other machines can have joined it, and are down or cut off, it would serve a second, empty cluster.
 *
 * <p>The permission is a file in the data directory, and is used up by the bootstrap. An option would stay in the service's
 * configuration, and apply again after the loss of the disk. Thread-safe.
 */
public final class BootstrapPermit {
    private static final Logger log = LoggerFactory.getLogger(BootstrapPermit.class);
    private static final String FILE = "bootstrap";

    private final Path directory;
    private final boolean isNeeded;

    /** @param address HOST:PORT of this node's cluster port, as in the seeds */
    BootstrapPermit(NodeSettings node, String address) {
        directory = node.dataDir().toAbsolutePath();
        isNeeded = !hasCluster(directory)
                && node.seeds().stream().allMatch(address::equals)
                && !BindAddressValidator.isLoopback(node.host());
    }

    /**
     * Lets the node of a data directory bootstrap a cluster, whether it is waiting already or starts later.
     *
     * @return false if the directory belongs to a cluster, and was left as it is
     */
    public static boolean grant(Path directory) throws IOException {
        if (hasCluster(directory)) {
            return false;
        }
        DurableFile.createDirectories(directory);
        DurableFile.replace(directory.resolve(FILE), new byte[0]);
        return true;
    }

    private static boolean hasCluster(Path directory) {
        return Files.exists(directory.resolve("cluster.bin"));
    }

    /** Why the node must wait for a cluster that exists; empty if it may help to bootstrap one. */
    Optional<String> whyMissing() {
        return isNeeded && !hasCluster(directory) && !Files.exists(directory.resolve(FILE))
                ? Optional.of("it has no data, and its --seeds name no other node. If this is the first start of a new"
                        + " cluster, run 'aitta bootstrap " + directory + "' on this machine. If the node has lost its"
                        + " disk, do not: it rejoins as soon as a node of its cluster reaches it")
                : Optional.empty();
    }

    /** Call this when the node has stored its cluster. */
    void useUp() {
        try {
            Files.deleteIfExists(directory.resolve(FILE));
        } catch (IOException failure) {
            log.warn("The file {} is no longer needed, but cannot be deleted", directory.resolve(FILE), failure);
        }
    }
}
