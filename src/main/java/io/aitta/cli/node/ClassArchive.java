package io.aitta.cli.node;

import io.aitta.cli.command.CommandFailed;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import java.util.Optional;

/**
 * An archive of loaded classes, for class data sharing in the Java VM. It saves a third of the work of starting a node. The file
 * is next to the program's jar. The first node of a quickstart writes it when it ends. It is ignored once the jar or the Java VM
 * has changed.
 */
public final class ClassArchive {
    private static final String NAME = "aitta-classes.jsa";

    private final Path jar;
    private final Path file;
    /** The name of the file while it is written. */
    private final Path unfinished;

    private ClassArchive(Path jar) {
        this.jar = jar;
        this.file = jar.resolveSibling(NAME);
        this.unfinished = jar.resolveSibling(NAME + ".unfinished");
    }

    /** Returns the archive of this program; empty if it does not run from a jar, as in tests. */
    public static Optional<ClassArchive> ofThisProgram() {
        String first = System.getProperty("java.class.path").split(File.pathSeparator, 2)[0];
        return first.endsWith(".jar")
                ? Optional.of(new ClassArchive(Path.of(first).toAbsolutePath()))
                : Optional.empty();
    }

    /** Returns the options with which a node's Java VM reads the archive. */
    public List<String> toRead() {
        return isThere() ? List.of("-XX:SharedArchiveFile=" + file) : List.of();
    }

    /**
     * Returns the options with which a node writes the archive when it ends, which takes some seconds; none if the archive
     * exists.
     */
    public List<String> toWrite() {
        return isThere() || !Files.isWritable(jar.getParent())
                ? List.of()
                : List.of("-XX:ArchiveClassesAtExit=" + unfinished);
    }

    private boolean isThere() {
        try {
            // An empty archive is of no use, so it is written again.
            return Files.exists(file)
                    && Files.size(file) > 0
                    && Files.getLastModifiedTime(file).compareTo(Files.getLastModifiedTime(jar)) >= 0;
        } catch (IOException goneMeanwhile) {
            return false;
        }
    }

    /** Puts the new archive in place. Call this after the node that writes it has ended normally. */
    public void finish() {
        if (Files.exists(unfinished)) {
            try {
                Files.move(unfinished, file, StandardCopyOption.ATOMIC_MOVE);
            } catch (IOException e) {
                throw CommandFailed.refused(unfinished + " cannot be renamed to " + file + ": " + e);
            }
        }
    }
}
