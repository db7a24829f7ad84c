package io.aitta.tools.cli;

import io.aitta.docs.GeneratedBlock;
import io.aitta.tools.cli.command.IoStreams;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import org.junit.jupiter.api.Test;
import picocli.CommandLine;

class CliReferenceTest {
    private final StringBuilder text = new StringBuilder();

    @Test
    void theReferenceListsAllCommandsAsTheHelpDescribesThem() throws IOException {
        try (var cli = new Cli(IoStreams.ofProcess())) {
            Map<String, CommandLine> commands = cli.commandLine().getSubcommands();
            for (Subcommands.Group group : Subcommands.GROUPS) {
                var names = group.commands().stream().map(Subcommands::nameOf);
                table(group.heading(), names.toList(), commands);
            }
            var aliases = Subcommands.ALIASES.stream().map(Subcommands.Alias::name);
            table("Aliases", aliases.toList(), commands);
        }
        GeneratedBlock.check(Path.of("docs/reference/cli.md"), "commands", text.toString());
    }

    private void table(String heading, List<String> names, Map<String, CommandLine> commands) {
        text.append("\n**%s**\n\n| command | description |\n| --- | --- |\n".formatted(heading));
        // A command that exists only at the prompt has no model here.
        names.stream().filter(commands::containsKey).map(commands::get).forEach(this::rows);
    }

    private void rows(CommandLine command) {
        var spec = command.getCommandSpec();
        if (command.getCommand() instanceof Callable || spec.subcommands().isEmpty()) {
            text.append("| `%s` | %s |\n"
                    .formatted(spec.qualifiedName(), spec.usageMessage().description()[0]));
        }
        command.getSubcommands().values().stream().distinct().forEach(this::rows);
    }
}
