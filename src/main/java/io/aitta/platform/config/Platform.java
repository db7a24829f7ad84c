package io.aitta.platform.config;

import java.util.Set;

/** The platforms on which a node can run: those for which both RocksDB and Lua have a library, and whose directories can be fsynced. */
final class Platform {
    private static final Set<String> SYSTEMS = Set.of("Linux", "Mac OS X");
    private static final Set<String> PROCESSORS = Set.of("amd64", "x86_64", "aarch64");

    private Platform() {}

    /**
     * @param system the system property {@code os.name}
     * @param processor the system property {@code os.arch}
     * @throws ResourceUnavailableException if the platform is not supported
     */
    static void requireSupported(String system, String processor) {
        if (!SYSTEMS.contains(system) || !PROCESSORS.contains(processor)) {
            throw new ResourceUnavailableException(
                    "a node needs Linux or macOS on x86-64 or arm64, and this is " + system + " on " + processor
                            + (system.startsWith("Windows") ? ": run it in WSL 2 or in a container" : ""));
        }
    }
}
