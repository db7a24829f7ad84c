package io.aitta.multijvm;

import static java.nio.file.StandardCopyOption.ATOMIC_MOVE;
import static java.nio.file.StandardOpenOption.CREATE;
import static java.nio.file.StandardOpenOption.WRITE;

import io.aitta.config.Directories;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/**
 * The class path of node processes, and its CDS archive. The archive makes every node of a
 * run start in a quarter less time. It is created by a first node process, and only if the tests run on the packaged jar.
 */
final class NodeClasses {
    private static final Path TARGET = Path.of("target").toAbsolutePath();
    private static final Path ARCHIVE = TARGET.resolve("multijvm-classes-" + Runtime.version() + ".jsa");
    private static final int ARCHIVING_LIMIT_SECONDS = 120;

    private static List<String> options;

    private NodeClasses() {}

    /** The packaged jar and its libraries if the tests run on them; else the class path of the tests. */
    static String classPath() {
        return packagedJar()
                .map(jar -> jar + ":" + TARGET.resolve("lib") + "/*")
                // deploy/soak and deploy/upgrade-trial name the jar.
                .or(() -> Optional.ofNullable(System.getProperty("aitta.multijvm.classpath")))
                // Surefire may replace the class path by a jar that refers to it. Its property has the real one.
                .orElseGet(() -> System.getProperty("surefire.test.class.path", System.getProperty("java.class.path")));
    }

    private static Optional<Path> packagedJar() {
        if (!Boolean.getBoolean("aitta.multijvm.packaged")) {
            return Optional.empty();
        }
        try (Stream<Path> files = Files.list(TARGET)) {
            return files.filter(file -> file.getFileName().toString().matches("aitta-[0-9.]+\\.jar"))
                    .findFirst();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Options for the JVM of a node, which make it measure {@link Coverage}, or else use the archive if there is one. */
    static synchronized List<String> options() {
        if (Coverage.AGENT.isPresent()) {
            return List.of(Coverage.AGENT.get());
        }
        if (options == null) {
            options = packagedJar()
                    .map(jar -> List.of("-XX:SharedArchiveFile=" + archiveOf(jar)))
                    .orElse(List.of());
        }
        return options;
    }

    /** Writes the archive unless there is one for this jar. The lock is for the other JVMs in which tests run. */
    private static Path archiveOf(Path jar) {
        try (var lock = FileChannel.open(Path.of(ARCHIVE + ".lock"), CREATE, WRITE)) {
            lock.lock();
            if (ARCHIVE.toFile().lastModified() < jar.toFile().lastModified()) {
                var written = Path.of(ARCHIVE + ".tmp");
                Files.deleteIfExists(written);
                write(written);
                Files.move(written, ARCHIVE, ATOMIC_MOVE);
            }
        } catch (IOException e) {
            throw new UncheckedIOException("the CDS archive cannot be made", e);
        }
        return ARCHIVE;
    }

    private static void write(Path archive) throws IOException {
        var data = Files.createTempDirectory("aitta-classes-");
        try (var cluster =
                new Cluster(Cluster.Plan.of(1), data, TARGET.resolve("multijvm").resolve("classes"))) {
            var node = cluster.node(1);
            var jvm = new ArrayList<>(Cluster.jvmOptions("256m"));
            jvm.add("-XX:ArchiveClassesAtExit=" + archive);
            node.start(jvm, List.of(node.clusterAddress()), List.of());
            cluster.awaitReady(List.of(node));
            // Writing the archive takes longer than stop() waits on a busy machine.
            var process = ProcessHandle.of(node.pid()).orElseThrow();
            process.destroy();
            process.onExit()
                    .orTimeout(ARCHIVING_LIMIT_SECONDS, TimeUnit.SECONDS)
                    .join();
        } finally {
            Directories.delete(data);
        }
    }
}
