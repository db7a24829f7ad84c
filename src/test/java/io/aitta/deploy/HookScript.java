package io.aitta.deploy;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** Runs a script of the chart's hooks, with fakes in {@code dir} for the programs that it calls. */
record HookScript(Path dir) {
    void program(String name, String shellCode) throws IOException {
        Path file = Files.writeString(dir.resolve(name), "#!/bin/sh\n" + shellCode + "\n");
        assertThat(file.toFile().setExecutable(true)).isTrue();
    }

    Outcome run(String name, String... arguments) throws IOException, InterruptedException {
        var script = new ProcessBuilder(
                DeployFiles.DEPLOY.resolve("helm/aitta/files").resolve(name).toString());
        script.command().addAll(List.of(arguments));
        script.environment().merge("PATH", dir.toString(), (rest, first) -> first + ":" + rest);
        return Outcome.of(script, dir);
    }
}
