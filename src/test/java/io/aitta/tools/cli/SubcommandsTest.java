package io.aitta.tools.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.tools.cli.command.IoStreams;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class SubcommandsTest {
    @ParameterizedTest
    @ValueSource(strings = {"get set", "get --help", "-t set get k", "--table=set --tls -o json get k"})
    void aCommandLineLoadsOnlyTheSubcommandThatItNames(String line) {
        assertThat(loadedFor(line)).containsExactly("get");
    }

    @ParameterizedTest
    @ValueSource(strings = {"--help get", "help", "help gte", "completion bash", "gte k", "-t get", "--unknown get"})
    void theHelpAndErrorMessagesKnowAllSubcommands(String line) {
        assertThat(loadedFor(line)).contains("quickstart", "get", "table", "help");
    }

    private static Set<String> loadedFor(String line) {
        try (var cli = new Cli(new IoStreams(System.in, System.out, System.err, Map.of(), false))) {
            return cli.commandLineFor(line.split(" ")).getSubcommands().keySet();
        }
    }
}
