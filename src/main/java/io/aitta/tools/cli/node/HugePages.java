package io.aitta.tools.cli.node;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** The JVM option for transparent huge pages. With them, a node needs about a tenth less CPU time. */
public final class HugePages {
    private static final Path STATE = Path.of("/sys/kernel/mm/transparent_hugepage/enabled");

    private HugePages() {}

    /**
     * Returns the option, or an empty list if the system does not support huge pages. The JVM accepts the option only
     * on Linux.
     */
    public static List<String> option() {
        try {
            return Files.readString(STATE).contains("[never]") ? List.of() : List.of("-XX:+UseTransparentHugePages");
        } catch (IOException notLinux) {
            return List.of();
        }
    }
}
