package io.aitta.platform.config;

import static java.nio.file.attribute.PosixFilePermission.OWNER_EXECUTE;
import static java.nio.file.attribute.PosixFilePermission.OWNER_READ;
import static java.nio.file.attribute.PosixFilePermission.OWNER_WRITE;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.OpenOption;
import java.nio.file.Path;
import java.nio.file.attribute.FileAttribute;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.slf4j.LoggerFactory;

/**
 * Keeps data and secrets from the other users of the machine, whatever the umask is: each file or directory that Aitta
 * writes is for its owner only, or is inside such a directory. The JDK's temporary files and directories already are.
 *
 * <p>A directory that the user names keeps its permissions if it exists. It may be shared, like {@code /tmp}, or be a
 * mount point that belongs to root, as with Kubernetes' {@code fsGroup}. So it is Aitta's entries in it that are restricted.
 */
public final class OwnerOnly {
    private static final Set<PosixFilePermission> OF_OWNER = Set.of(OWNER_READ, OWNER_WRITE, OWNER_EXECUTE);
    private static final FileAttribute<?> DIRECTORY = PosixFilePermissions.asFileAttribute(OF_OWNER);
    private static final FileAttribute<?> FILE = PosixFilePermissions.asFileAttribute(Set.of(OWNER_READ, OWNER_WRITE));

    private OwnerOnly() {}

    /** Creates a directory and its missing parents, and returns it. Those that exist keep their permissions. */
    public static Path createDirectories(Path directory) throws IOException {
        return Files.createDirectories(directory, DIRECTORY);
    }

    /** Opens a file to write it. The file is restricted before it gets any content, whether it is new or not. */
    public static FileChannel open(Path file, OpenOption... options) throws IOException {
        boolean existed = Files.isRegularFile(file);
        var channel = FileChannel.open(file, new HashSet<>(List.of(options)), FILE);
        try {
            if (existed) {
                restrict(file);
            }
            return channel;
        } catch (IOException e) {
            channel.close();
            throw new FileSystemException(
                    file.toString(),
                    null,
                    "other users can read it, and only its owner can change that; delete it, or choose another file");
        }
    }

    /** Takes all permissions from the group and from others. Ignores what is missing, a device or a pipe. */
    public static void restrict(Path path) throws IOException {
        if (Files.isRegularFile(path) || Files.isDirectory(path)) {
            var permissions = new HashSet<>(Files.getPosixFilePermissions(path));
            if (permissions.retainAll(OF_OWNER)) {
                Files.setPosixFilePermissions(path, permissions);
            }
        }
    }

    /**
     * Restricts an entry that an earlier release, a library or an operator has created. A node must also start if it
     * cannot: the entry may be a mount point, which belongs to root and is open to the node's group.
     */
    public static void restrictOrWarn(Path path) {
        try {
            restrict(path);
        } catch (IOException e) {
            LoggerFactory.getLogger(OwnerOnly.class)
                    .warn(
                            "Other users may be able to read {}: {}. Make this process's user its owner",
                            path,
                            e.toString());
        }
    }
}
