package io.aitta.tools.cli.node;

import java.nio.file.Path;
import java.util.List;

/** Launches this program in child JVMs. */
public final class Jvm {
    private Jvm() {}

    /**
     * Returns this JVM's {@code java} executable and class path, plus the common options that are documented in the
     * launcher script. Callers append further options and the main class.
     */
    public static List<String> command() {
        return List.of(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "--enable-native-access=ALL-UNNAMED",
                "-Dsun.misc.unsafe.memory.access=allow",
                "-Xlog:disable",
                "-Xlog:all=warning,cds*=off:stderr",
                "-cp",
                System.getProperty("java.class.path"));
    }
}
