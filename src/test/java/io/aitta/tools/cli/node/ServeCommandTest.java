package io.aitta.tools.cli.node;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.platform.config.ServeOptions;
import io.aitta.platform.config.Settings;
import io.aitta.tools.cli.StartCommands;
import java.util.List;
import java.util.Map;
import java.util.Properties;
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

    @Test
    void propertiesOfTheJvmAreSettingsBelowThoseOfTheCommandLine() {
        var jvm = new Properties();
        jvm.putAll(Map.of("aitta.node.zone", "a", "aitta.node.weight", "7", "aitta.cds.archive", "x", "user.dir", "/"));
        var node = Settings.load(parse("-Daitta.node.zone=b").withSystemProperties(jvm))
                .config()
                .getConfig("aitta.node");
        assertThat(node.getString("zone")).isEqualTo("b");
        assertThat(node.getInt("weight")).isEqualTo(7);

        jvm.put("aitta.node.wieght", "7");
        assertThatThrownBy(() -> Settings.load(ServeOptions.NONE.withSystemProperties(jvm)))
                .hasMessageContaining("did you mean aitta.node.weight?");
    }

    private static ServeOptions parse(String... arguments) {
        return StartCommands.serve(List.of(("serve " + String.join(" ", arguments)).split(" ")));
    }
}
