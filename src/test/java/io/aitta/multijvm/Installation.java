package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.Prerequisites;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/** The launcher and the jars that Maven has built, laid out as in the distribution. */
record Installation(Path home) {
    private static final Path TARGET = Path.of("target").toAbsolutePath();

    static Installation in(Path home) throws IOException {
        Prerequisites.require(Files.isDirectory(TARGET.resolve("lib")), "the jars that 'mvn package' builds");
        Path bin = Files.createDirectories(home.resolve("bin"));
        Files.copy(Path.of("aitta"), bin.resolve("aitta"), StandardCopyOption.COPY_ATTRIBUTES);
        try (var jars = Files.newDirectoryStream(TARGET, "aitta-*[0-9].jar")) {
            for (Path jar : jars) {
                Files.copy(jar, home.resolve(jar.getFileName()));
            }
        }
        Files.createSymbolicLink(home.resolve("lib"), TARGET.resolve("lib"));
        return new Installation(home);
    }

    /** Starts {@code bin/aitta}, with the JDK of the tests unless the environment has another {@code JAVA_HOME}. */
    Program start(Path outputs, Map<String, String> environment, String... words) {
        var command = new ArrayList<>(List.of(home.resolve("bin/aitta").toString()));
        command.addAll(List.of(words));
        var all = new HashMap<>(Map.of("JAVA_HOME", System.getProperty("java.home")));
        all.putAll(environment);
        return Program.of(outputs, command, all);
    }

    /** Returns the names of the CDS archives and of their temporary files. */
    List<String> archives() {
        return Stream.of(home.toFile().list())
                .filter(name -> name.contains(".jsa") && !name.endsWith(".lock"))
                .toList();
    }

    /** Waits until a quickstart is ready for commands. */
    static void awaitReady(Program quickstart) {
        Await.until(
                quickstart::errors,
                Duration.ofSeconds(120),
                () -> quickstart.errors().contains(" ready in ") || !quickstart.isAlive());
        assertThat(quickstart.isAlive()).as(quickstart.errors()).isTrue();
    }
}
