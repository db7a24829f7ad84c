package io.aitta.platform.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class ChildJvmOptionsTest {
    private static final List<String> COMMAND = List.of("java", "-XX:+UseSerialGC", "-Xmx1g", "-XX:+UseZGC", "Main");

    @Test
    void theLastCollectorOfACommandLineWins() {
        assertThat(ChildJvmOptions.withOneCollector(COMMAND, Map.of("JAVA_TOOL_OPTIONS", "-Xss1m")))
                .containsExactly("java", "-Xmx1g", "-XX:+UseZGC", "Main");
    }

    @Test
    void aCollectorInTheEnvironmentWinsOverTheCommandLine() {
        assertThat(ChildJvmOptions.withOneCollector(COMMAND, Map.of("JAVA_TOOL_OPTIONS", "-Xss1m -XX:+UseG1GC")))
                .containsExactly("java", "-Xmx1g", "Main");
    }

    @Test
    void aFileOfOptionsInTheEnvironmentMayChooseACollector() {
        assertThat(ChildJvmOptions.withOneCollector(COMMAND, Map.of("JDK_JAVA_OPTIONS", "-Xss1m @options.txt")))
                .containsExactly("java", "-Xmx1g", "Main");
        assertThat(ChildJvmOptions.withOneCollector(COMMAND, Map.of("JAVA_TOOL_OPTIONS", "-XX:VMOptionsFile=a")))
                .containsExactly("java", "-Xmx1g", "Main");
        assertThat(ChildJvmOptions.withOneCollector(COMMAND, Map.of("JAVA_TOOL_OPTIONS", "-Dmail=a@b")))
                .contains("-XX:+UseZGC");
    }
}
