package io.aitta.tools.cli.node;

import static java.nio.file.StandardOpenOption.CREATE;
import static java.nio.file.StandardOpenOption.READ;
import static java.nio.file.StandardOpenOption.WRITE;

import io.aitta.platform.config.ChildJvmOptions;
import io.aitta.tools.cli.command.ValueFiles;
import java.io.File;
import java.io.IOException;
import java.io.PrintStream;
import java.lang.ProcessBuilder.Redirect;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.zip.ZipEntry;
import java.util.zip.ZipFile;

/**
 * A CDS (class data sharing) archive beside the jar, from which a JVM maps classes instead of parsing and verifying
 * them. There is one for commands and one for nodes, with the same life cycle:
 *
 * <ol>
 * <li>While the archive is missing, a JVM records the classes that it loads. The launcher arranges this for commands,
 *     and quickstart for its first node. In a read-only installation nothing is recorded.
 *   <li>After a successful command or start, {@link #write} dumps the archive from this class list. It
 *       adds the classes of other common commands, so that it does not matter which command ran first.
 *   <li>A JVM that rejects the archive, because the JDK or the jars have changed or moved, deletes it.
 * </ol>
 *
 * <p>The archive is only a cache: nothing here makes a command fail. It is static, because a dynamic archive leaves out
 * old class files such as most of picocli's.
 */
public final class CdsArchive {
    /** The system property with the path of the archive that this JVM was told to map. */
    private static final String ARCHIVE = "aitta.cds.archive";
    /** The system property with the path of the class list that this JVM records. */
    private static final String CLASS_LIST = "aitta.cds.classlist";

    private static final long DUMP_TIMEOUT_SECONDS = 300;
    /** Exit codes above this one mean that a signal killed the process. */
    private static final int SIGNALLED = 128;

    /** The packages that the common commands use. */
    private static final List<String> COMMAND_PACKAGES =
            List.of("io/aitta/client/", "io/aitta/proto/v1/", "io/aitta/tools/cli/");

    private final Path file;
    private final Path classList;
    /** The packages whose classes are archived even if the class list lacks them. */
    private final List<String> packages;

    private CdsArchive(Path file, Path classList, List<String> packages) {
        this.packages = packages;
        this.file = file;
        this.classList = classList;
    }

    /** Returns the archive for commands, if this JVM is recording the class list for it; otherwise empty. */
    public static Optional<CdsArchive> recordedByThisJvm() {
        String recorded = System.getProperty(CLASS_LIST);
        if (recorded == null) {
            return Optional.empty();
        }
        Path list = Path.of(recorded);
        list.toFile().deleteOnExit();
        return Optional.of(new CdsArchive(list.resolveSibling("aitta-commands.jsa"), list, COMMAND_PACKAGES));
    }

    /** Returns the archive for nodes; empty if this program does not run from a jar, as in an IDE. */
    public static Optional<CdsArchive> forNodes() {
        String jar = ownJar();
        if (!jar.endsWith(".jar")) {
            return Optional.empty();
        }
        Path file = Path.of(jar).toAbsolutePath().resolveSibling("aitta-node.jsa");
        return Optional.of(new CdsArchive(file, temporary(file, "classlist"), List.of()));
    }

    /** Deletes the archive that this JVM was given if it could not map it, so that a later run writes a new one. */
    public static void deleteIfRejected() {
        String archive = System.getProperty(ARCHIVE);
        if (archive != null && !isSharing()) {
            new File(archive).delete(); // fails in a read-only installation, which then runs without CDS
        }
    }

    private static boolean isSharing() {
        return System.getProperty("java.vm.info", "").contains("sharing");
    }

    /**
     * Returns the options that make another JVM map this archive.
     *
     * @param record whether that JVM records the class list if the archive is missing
     */
    public List<String> jvmOptions(boolean record) {
        if (file.toFile().length() > 0) {
            return List.of("-XX:SharedArchiveFile=" + file, "-D" + ARCHIVE + "=" + file);
        }
        return record && !Files.exists(file) && Files.isWritable(file.getParent())
                ? List.of("-XX:DumpLoadedClassList=" + classList)
                : List.of();
    }

    /**
     * Writes the archive, which takes some seconds. Does nothing if no class list was recorded, or if another process
     * is writing the archive or has done so.
     *
     * @param required the name of a class that every representative run loads; a class list without it is not used
     * @param err receives a line if the archive cannot be written
     * @param announce whether to say on {@code err} what the user is waiting for
     */
    public void write(String required, PrintStream err, boolean announce) {
        // A JVM that does not even map the JDK's own archive has CDS turned off, and would reject ours.
        if (!Files.exists(classList) || !isSharing()) {
            return;
        }
        try {
            String classes = Files.readString(classList);
            String name = required.replace('.', '/');
            // Newer JDKs add an id after the name.
            if (classes.contains(name + "\n") || classes.contains(name + " id: ")) {
                // Drop the last line, which the JVM may still be writing.
                writeUnderLock(classes.substring(0, classes.lastIndexOf('\n') + 1) + commonClasses(), err, announce);
            }
        } catch (IOException e) {
            err.println("aitta: the CDS archive " + file + " cannot be written: " + ValueFiles.describe(e));
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /** Returns the classes in the jar that belong to {@link #packages}, as lines of a class list. */
    private String commonClasses() throws IOException {
        try (var jar = new ZipFile(ownJar())) {
            return jar.stream()
                    .map(ZipEntry::getName)
                    .filter(name -> name.endsWith(".class") && packages.stream().anyMatch(name::startsWith))
                    .map(name -> name.substring(0, name.lastIndexOf('.')) + "\n")
                    .collect(Collectors.joining());
        }
    }

    private static String ownJar() {
        return System.getProperty("java.class.path").split(File.pathSeparator, 2)[0];
    }

    private void writeUnderLock(String classes, PrintStream err, boolean announce)
            throws IOException, InterruptedException {
        try (var lock = FileChannel.open(Path.of(file + ".lock"), CREATE, WRITE)) {
            if (lock.tryLock() == null || Files.exists(file)) {
                return;
            }
            if (announce) {
                err.println("aitta: writing " + file.getFileName() + ", once, to start faster from now on ...");
            }
            Path dump = temporary(file, "dump");
            try {
                int status = dump(Files.writeString(temporary(file, "input"), classes), dump);
                if (status == 0) {
                    publish(dump);
                } else if (status < SIGNALLED) {
                    // An empty archive marks the failure. Without it, every run would spend seconds on failing again.
                    Files.createFile(file);
                    err.println("aitta: 'java -Xshare:dump' failed with exit code " + status + ", so Aitta"
                            + " starts more slowly. To try again, delete " + file);
                }
            } finally {
                deleteTemporaryFiles();
            }
        }
    }

    /** Writes the archive in a child JVM, and returns that JVM's exit code. */
    private static int dump(Path classList, Path archive) throws IOException, InterruptedException {
        var command = new ArrayList<>(Jvm.command());
        // Only with G1 does the archive include heap objects. The other collectors can load them.
        command.addAll(List.of("-Xshare:dump", "-XX:+UseG1GC"));
        // Both sizes, because the environment may set an initial heap above this limit.
        command.addAll(List.of("-Xms256m", "-Xmx256m"));
        command.addAll(List.of("-XX:SharedClassListFile=" + classList, "-XX:SharedArchiveFile=" + archive));
        Process process = new ProcessBuilder(ChildJvmOptions.withOneCollector(command, System.getenv()))
                .redirectErrorStream(true)
                .redirectOutput(Redirect.DISCARD)
                .start();
        try {
            // Without this hook, the child process would outlive a JVM that is stopped by a signal.
            Runtime.getRuntime()
                    .addShutdownHook(
                            new Thread(() -> process.destroyForcibly().onExit().join()));
            return process.waitFor(DUMP_TIMEOUT_SECONDS, TimeUnit.SECONDS) ? process.exitValue() : SIGNALLED;
        } catch (IllegalStateException alreadyExiting) {
            return SIGNALLED;
        } finally {
            process.destroyForcibly();
        }
    }

    /** Fsyncs before renaming, because a JVM validates only the archive's header and crashes on corrupt content. */
    private void publish(Path dump) throws IOException {
        try (var channel = FileChannel.open(dump, READ)) {
            channel.force(true);
        }
        Files.move(dump, file, StandardCopyOption.ATOMIC_MOVE);
    }

    /** Deletes the archive's temporary files, including those that killed processes have left behind. */
    private void deleteTemporaryFiles() throws IOException {
        try (var files = Files.newDirectoryStream(file.getParent(), file.getFileName() + ".*.tmp")) {
            for (Path temporary : files) {
                Files.deleteIfExists(temporary);
            }
        }
    }

    private static Path temporary(Path file, String purpose) {
        var temporary = new File(file + "." + ProcessHandle.current().pid() + "." + purpose + ".tmp");
        temporary.deleteOnExit();
        return temporary.toPath();
    }
}
