package io.aitta.platform.config;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import io.aitta.common.Exceptions;
import io.aitta.common.NodeId;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.AccessDeniedException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;

/**
 * A node's data directory. Only one process can use it, because two processes would destroy the binlog. The lock
 * belongs to the operating system, so a killed process leaves nothing to clean up. The node's identity is created with
 * the directory, and is on disk before the node uses it.
 */
public final class DataDirectory implements AutoCloseable {
    /**
     * The advice that ends error messages about an unusable data directory. It must also be correct for a node that has
     * no peers.
     */
    public static final String RECOVERY_ADVICE =
            "Do not put back older copies of the node's files: acknowledged writes could be lost. Keep the"
                    + " data directory (and aitta.journal.dir, if it is set), and start the node with an empty one. It then gets each table"
                    + " that has replicas on other nodes. Any other table must come from a backup ('aitta restore'); if the store is intact,"
                    + " 'aitta backup salvage' makes one from it. If other nodes have lost files too, first read docs/operating/recovery.md";

    /** The entries with data or token hashes. Releases up to 0.6.0 created them with the permissions of the umask. */
    private static final List<String> CONFIDENTIAL =
            List.of("store", "journal", "search", "scratch", "cluster.bin", "topology.bin", "topology.bin.new");

    private static final int RECORD_VERSION = 1;
    private static final ObjectMapper JSON = new ObjectMapper();

    private final Path path;
    private final FileChannel lockFile;
    private volatile NodeIdentity identity;

    private DataDirectory(Path path, NodeIdentity identity, FileChannel lockFile) {
        this.path = path;
        this.identity = identity;
        this.lockFile = lockFile;
    }

    /**
     * Creates the directory if it does not exist, locks it, and reads or creates its identity.
     *
     * @param nodeId the configured node id. If empty, the directory's stored id is used, or a new one is generated
     * @throws ResourceUnavailableException if the directory is in use, not writable, full or corrupt, or has a cluster
     *     version that this release does not support; the message says which
     * @throws ConfigException if the directory belongs to another node
     */
    public static DataDirectory open(Path path, Optional<NodeId> nodeId) {
        try {
            ClusterVersionFile.requireSupported(path);
            OwnerOnly.createDirectories(path);
            FileChannel lockFile = lock(path);
            try {
                CONFIDENTIAL.forEach(name -> OwnerOnly.restrictOrWarn(path.resolve(name)));
                return new DataDirectory(path, identity(path, nodeId), lockFile);
            } catch (RuntimeException | IOException failure) {
                lockFile.close();
                throw failure;
            }
        } catch (IOException failure) {
            throw new ResourceUnavailableException(
                    "data directory " + path + " cannot be used: " + reason(path, failure)
                            + "; choose another with --data-dir",
                    failure);
        }
    }

    public Path path() {
        return path;
    }

    public NodeIdentity identity() {
        return identity;
    }

    /**
     * Gives the directory a new incarnation under the same node id, so that the cluster treats it as a replaced disk.
     * Returns when the new identity is durable.
     */
    public void renewIncarnation() throws IOException {
        identity = create(path, identity.nodeId());
    }

    /** Releases the lock. */
    @Override
    public void close() throws IOException {
        lockFile.close();
    }

    private static FileChannel lock(Path directory) throws IOException {
        Path file = directory.resolve("lock");
        var channel = FileLocks.lock(
                file,
                byThisProcess -> new ResourceUnavailableException("data directory " + directory + " is in use by "
                        + (byThisProcess ? "this process" : "process " + holder(file))
                        + "; stop it, or choose another directory with --data-dir"));
        channel.truncate(0);
        String pid = Long.toString(ProcessHandle.current().pid());
        channel.write(ByteBuffer.wrap(pid.getBytes(StandardCharsets.US_ASCII)), 0);
        channel.force(true);
        return channel;
    }

    private static String holder(Path lockFile) {
        try {
            String pid = Files.readString(lockFile, StandardCharsets.ISO_8859_1);
            return pid.matches("[0-9]+") ? pid : "(not yet known)";
        } catch (IOException e) {
            return "(unknown)";
        }
    }

    private static NodeIdentity identity(Path directory, Optional<NodeId> wanted) throws IOException {
        Path file = directory.resolve("node.json");
        if (!Files.exists(file)) {
            // Check for files, because an empty subdirectory may just be a mount point.
            if (Files.exists(directory.resolve("store/CURRENT"))
                    || Files.exists(directory.resolve("journal/segments.manifest"))
                    || Files.exists(directory.resolve("journal/journal.mv.db"))) {
                // Do not create a new identity: a node with that identity could not use the existing data.
                throw new ResourceUnavailableException(
                        "data directory " + directory + " holds the data of a node, but its identity, "
                                + file
                                + ", is missing. " + RECOVERY_ADVICE);
            }
            return create(directory, wanted.orElseGet(DataDirectory::newNodeId));
        }
        NodeIdentity stored = read(file);
        if (wanted.isPresent() && !wanted.get().equals(stored.nodeId())) {
            throw new ConfigException("data directory " + directory + " belongs to node " + stored.nodeId() + ", not "
                    + wanted.get() + "; start it without --node-id, or choose another directory with --data-dir");
        }
        return stored;
    }

    private static NodeIdentity read(Path file) throws IOException {
        try {
            JsonNode json = JSON.readTree(Files.readAllBytes(file));
            int version = json.path("version").asInt();
            if (version > RECORD_VERSION) {
                throw new ResourceUnavailableException(file + " has version " + version
                        + ", written by a newer release; this one reads " + RECORD_VERSION);
            }
            String incarnation = json.path("incarnation").asText();
            if (version < 1 || !incarnation.matches("[0-9a-f]{16}")) {
                throw new ResourceUnavailableException(
                        corrupt(file, "expected version, nodeId and incarnation, found " + json));
            }
            return new NodeIdentity(new NodeId(json.path("nodeId").asText()), incarnation);
        } catch (JsonProcessingException failure) {
            throw new ResourceUnavailableException(corrupt(file, failure.getOriginalMessage()), failure);
        } catch (IllegalArgumentException illegal) {
            throw new ResourceUnavailableException(corrupt(file, Exceptions.messageOf(illegal)), illegal);
        }
    }

    private static String corrupt(Path file, String how) {
        return "the identity of this data directory, " + file + ", is corrupt: " + how + ". " + RECOVERY_ADVICE;
    }

    private static NodeIdentity create(Path directory, NodeId nodeId) throws IOException {
        var identity = new NodeIdentity(nodeId, HexFormat.of().toHexDigits(new SecureRandom().nextLong()));
        String json = JSON.createObjectNode()
                .put("version", RECORD_VERSION)
                .put("nodeId", identity.nodeId().value())
                .put("incarnation", identity.incarnation())
                .toPrettyString();
        DurableFile.replace(directory.resolve("node.json"), (json + "\n").getBytes(StandardCharsets.US_ASCII));
        return identity;
    }

    private static NodeId newNodeId() {
        return new NodeId("n-" + HexFormat.of().toHexDigits(new SecureRandom().nextInt(1 << 24), 6));
    }

    private static String reason(Path path, IOException failure) {
        if (Files.exists(path) && !Files.isDirectory(path)) {
            return "it is a file, not a directory";
        }
        if (failure instanceof AccessDeniedException denied) {
            return "no permission to write " + denied.getFile();
        }
        if (failure instanceof FileSystemException named && named.getReason() != null) {
            return named.getReason().toLowerCase(java.util.Locale.ROOT) + " (" + named.getFile() + ")";
        }
        return Exceptions.messageOf(failure);
    }
}
