package io.aitta.tools.cli.node;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.platform.config.ServeOptions;
import io.aitta.tools.cli.StartCommands;
import java.util.List;
import org.junit.jupiter.api.Test;

class ServeCommandTest {
    private static final String FORCE = "--force-new-cluster";

    @Test
    void aSettingAfterAnOptionIsNotTakenForItsOptionalValue() {
        var options = parse(FORCE, "-Daitta.x=y");
        assertThat(options.flags()).containsEntry(FORCE, "on");
        assertThat(options).isEqualTo(parse("-Daitta.x=y", FORCE));

        assertThat(parse(FORCE, "--relocated").flags()).containsEntry(FORCE, "on");
        assertThat(parse(FORCE, "n2", "-Daitta.x=y").flags()).containsEntry(FORCE, "n2");
        assertThat(parse(FORCE + "=n2", "-Daitta.x=y").flags()).containsEntry(FORCE, "n2");
    }

    private static ServeOptions parse(String... arguments) {
        return StartCommands.serve(List.of(("serve " + String.join(" ", arguments)).split(" ")));
    }
}
