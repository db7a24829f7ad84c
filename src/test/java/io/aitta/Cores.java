package io.aitta;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.List;

/** The cluster tests size their threads for the cores that {@code aitta.cores} in pom.xml names, whatever the machine has. */
public final class Cores {
    /** Gives a forked node as many threads as a node in this JVM has. */
    public static final String JVM_OPTION =
            "-XX:ActiveProcessorCount=" + Runtime.getRuntime().availableProcessors();

    private Cores() {}

    /** The cores that this process can really use. */
    public static int ofMachine() {
        var command = Programs.find("nproc").isPresent() ? List.of("nproc") : List.of("getconf", "_NPROCESSORS_ONLN");
        try (var output = new ProcessBuilder(command).start().inputReader()) {
            return Integer.parseInt(output.readLine());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
