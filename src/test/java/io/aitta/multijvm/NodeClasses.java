package io.aitta.multijvm;

import static java.nio.file.StandardCopyOption.ATOMIC_MOVE;
import static java.nio.file.StandardOpenOption.CREATE;
import static java.nio.file.StandardOpenOption.WRITE;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.platform.config.Directories;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.jar.JarEntry;
import java.util.jar.JarFile;
import java.util.stream.Stream;

/**
 * The class path of node processes, and its CDS archive. With the archive, a node starts in a third of the CPU time. The archive
 * is static, because a dynamic one saves only half, and it is written only if the tests run on the packaged jar.
 */
final class NodeClasses {
    private static final Path TARGET = Path.of("target").toAbsolutePath();
    private static final Path ARCHIVE = TARGET.resolve("multijvm-classes-" + Runtime.version() + ".jsa");
    private static final Duration DUMP_LIMIT = Duration.ofMinutes(4);

    private static List<String> options;

    private NodeClasses() {}

    /** The packaged jar and its libraries if the tests run on them; else the class path of the tests. */
    static String classPath() {
        return packagedJar()
                .map(jar -> jar + ":" + TARGET.resolve("lib") + "/*")
                // tools/soak and tools/upgrade-trial name the jar.
                .or(() -> Optional.ofNullable(System.getProperty("aitta.multijvm.classpath")))
                // Surefire may replace the class path by a jar that refers to it. Its property has the real one.
                .orElseGet(() -> System.getProperty("surefire.test.class.path", System.getProperty("java.class.path")));
    }

    private static Optional<Path> packagedJar() {
        if (!Boolean.getBoolean("aitta.multijvm.packaged")) {
            return Optional.empty();
        }
        try (Stream<Path> files = Files.list(TARGET)) {
            // The directory may still have the jar of an earlier version.
            return files.filter(file -> file.getFileName().toString().matches("aitta-[0-9.]+\\.jar"))
                    .max(Comparator.comparing(file -> file.toFile().lastModified()));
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
                write(written, jar);
                Files.move(written, ARCHIVE, ATOMIC_MOVE);
            }
        } catch (IOException e) {
            throw new UncheckedIOException("the CDS archive cannot be made", e);
        }
        return ARCHIVE;
    }

    private static void write(Path archive, Path jar) throws IOException {
        var work = Files.createTempDirectory("aitta-classes-");
        try {
            var classes = new LinkedHashSet<>(classesOfANodeInUse(work));
            classes.addAll(classesIn(jar));
            var command = List.of(
                    Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                    "-Xshare:dump",
                    "-XX:+AOTClassLinking",
                    // A JVM prints errors if this option differs from that of its archive.
                    "--enable-native-access=ALL-UNNAMED",
                    "-Xmx256m",
                    "-XX:+UseSerialGC",
                    "-XX:SharedClassListFile=" + Files.write(work.resolve("all.classlist"), classes),
                    "-XX:SharedArchiveFile=" + archive,
                    "-cp",
                    classPath());
            try (var dump = Program.of(work, command, Map.of())) {
                var result = dump.feed("").result(DUMP_LIMIT);
                assertThat(result.status()).as(result.out() + result.err()).isZero();
            }
        } finally {
            Directories.delete(work);
        }
    }

    /** Runs two nodes with clients of each port, and returns the lines of the first node's class list. */
    private static List<String> classesOfANodeInUse(Path work) throws IOException {
        var list = work.resolve("node.classlist");
        try (var cluster = new Cluster(Cluster.Plan.of(2), work, TARGET.resolve("multijvm/classes"))) {
            var recorded = cluster.node(1);
            var seeds = List.of(recorded.clusterAddress());
            var jvm = new ArrayList<>(Cluster.jvmOptions("256m"));
            cluster.node(2).begin(Optional.empty(), seeds, List.of());
            jvm.add("-XX:DumpLoadedClassList=" + list);
            recorded.begin(Optional.of(jvm), seeds, List.of());
            cluster.awaitWhole();
            Load.withRedis(cluster, "default", new Random(1), 2).close();
            Probes.awaitHealthy(recorded);
            recorded.get("/metrics");
            cluster.stop(recorded);
        }
        return Files.readAllLines(list);
    }

    /** Includes the classes of the command line, and of paths that only faults reach. */
    private static List<String> classesIn(Path jar) throws IOException {
        try (var file = new JarFile(jar.toFile())) {
            return file.stream()
                    .map(JarEntry::getName)
                    .filter(name -> name.endsWith(".class") && !name.endsWith("-info.class"))
                    .map(name -> name.substring(0, name.length() - ".class".length()))
                    .toList();
        }
    }
}
