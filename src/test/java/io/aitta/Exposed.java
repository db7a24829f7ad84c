package io.aitta;

import static java.nio.file.attribute.PosixFilePermission.GROUP_EXECUTE;
import static java.nio.file.attribute.PosixFilePermission.GROUP_READ;
import static java.nio.file.attribute.PosixFilePermission.OTHERS_EXECUTE;
import static java.nio.file.attribute.PosixFilePermission.OTHERS_READ;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;

/** Finds the files that other users of the machine can read. */
public final class Exposed {
    private Exposed() {}

    /** The files at or below a path that its group or others can read, if they can get to that path. */
    public static List<Path> filesIn(Path path) throws IOException {
        var permissions = Files.getPosixFilePermissions(path);
        if (!Files.isDirectory(path)) {
            return permissions.contains(GROUP_READ) || permissions.contains(OTHERS_READ) ? List.of(path) : List.of();
        }
        var exposed = new ArrayList<Path>();
        if (permissions.contains(GROUP_EXECUTE) || permissions.contains(OTHERS_EXECUTE)) {
            try (var children = Files.list(path)) {
                for (Path child : children.toList()) {
                    exposed.addAll(filesIn(child));
                }
            }
        }
        return exposed;
    }

    /** Gives a file or a whole tree the permissions of the umask 022, and returns it. */
    public static Path expose(Path path) throws IOException {
        try (var all = Files.walk(path)) {
            for (Path each : all.toList()) {
                Files.setPosixFilePermissions(
                        each, PosixFilePermissions.fromString(Files.isDirectory(each) ? "rwxr-xr-x" : "rw-r--r--"));
            }
        }
        return path;
    }
}
