package io.aitta.testkit;

import com.google.common.base.Suppliers;
import io.aitta.common.Release;
import io.aitta.platform.config.Directories;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.JarURLConnection;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collections;
import java.util.function.Supplier;
import java.util.jar.JarEntry;

/**
 * The class path of forked nodes. The artifact with the classifier {@code node} holds Aitta's jar and all its libraries
 * as nested jars, whose versions an application's build cannot change. If a test has that artifact, its nodes run from
 * those jars, and otherwise from the test's class path. Thread-safe.
 */
final class NodeClassPath {
    /** Its manifest names the libraries. */
    private static final String MAIN_JAR = "aitta-" + Release.CURRENT.name() + ".jar";

    private static final Supplier<String> CLASS_PATH = Suppliers.memoize(NodeClassPath::find);

    private NodeClassPath() {}

    /** The first call unpacks the jars into a temporary directory, which is deleted when this JVM exits. */
    static String get() {
        return CLASS_PATH.get();
    }

    private static String find() {
        var nested = NodeClassPath.class.getResource("/" + MAIN_JAR);
        try {
            return nested != null && nested.openConnection() instanceof JarURLConnection artifact
                    ? unpack(artifact).resolve(MAIN_JAR).toString()
                    : System.getProperty("java.class.path");
        } catch (IOException e) {
            throw new UncheckedIOException("the nodes' libraries cannot be unpacked into java.io.tmpdir", e);
        }
    }

    private static Path unpack(JarURLConnection artifact) throws IOException {
        Path directory = Files.createTempDirectory("aitta-libraries-");
        Runtime.getRuntime().addShutdownHook(new Thread(() -> Directories.delete(directory), "aitta-testkit-delete"));
        // A cached JarFile is shared, and must not be closed.
        artifact.setUseCaches(false);
        try (var archive = artifact.getJarFile()) {
            Files.createDirectory(directory.resolve("lib"));
            for (JarEntry entry : Collections.list(archive.entries())) {
                if (entry.getName().matches("(lib/)?[^/]+[.]jar")) {
                    try (var content = archive.getInputStream(entry)) {
                        Files.copy(content, directory.resolve(entry.getName()));
                    }
                }
            }
        }
        return directory;
    }
}
