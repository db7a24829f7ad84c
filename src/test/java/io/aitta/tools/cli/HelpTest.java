package io.aitta.tools.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;

import io.aitta.proto.v1.AdminProto;
import io.aitta.proto.v1.OptionsProto;
import io.aitta.tools.cli.command.CliSettings;
import io.aitta.tools.cli.command.IoStreams;
import io.aitta.tools.cli.command.ShellWords;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.regex.MatchResult;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import picocli.CommandLine;

/** Checks that the {@code --help} of every command has a description, correct examples and its JSON format. */
class HelpTest {
    /** Commands without JSON output. */
    private static final Set<String> WITHOUT_JSON = Set.of("quickstart", "serve", "repl", "completion", "help", "lock");
    /**
     * Where a shell would end the command: a pipe, another command, a redirection, a comment in a column of its own.
     */
    private static final Pattern END = Pattern.compile("\\s\\|\\s|\\s&&\\s|\\s>\\s|\\)\\s|\\s{3,}");

    static Stream<CommandLine> commands() {
        var all = new ArrayList<CommandLine>();
        try (var atShell = new Cli(io());
                var atPrompt = Cli.forPrompt(io(), CliSettings.defaults(Map.of()))) {
            collect(atShell.commandLine(), all);
            all.add(atPrompt.commandLine().getSubcommands().get("use"));
        }
        return all.stream().filter(command -> command.getCommand() instanceof Callable);
    }

    private static IoStreams io() {
        return new IoStreams(System.in, System.out, System.err, Map.of(), false);
    }

    private static void collect(CommandLine command, List<CommandLine> into) {
        into.add(command);
        command.getSubcommands().values().forEach(sub -> collect(sub, into));
    }

    @ParameterizedTest
    @MethodSource("commands")
    void everyCommandHasAOneLineSummaryAndOptionsDescribedInSentences(CommandLine command) {
        String[] description = command.getCommandSpec().usageMessage().description();
        assertThat(description).isNotEmpty();
        assertThat(description[0]).matches("[A-Z].*\\.").hasSizeLessThan(100);
        command.getCommandSpec()
                .args()
                .forEach(argument -> assertThat(argument.description())
                        .as(argument.paramLabel())
                        .isNotEmpty()
                        .allMatch(line -> line.matches("(?s).*[.)]")));
    }

    @ParameterizedTest
    @MethodSource("commands")
    void everyCommandWithJsonOutputDocumentsIt(CommandLine command) {
        assertThat(command.getUsageMessage().contains("\nJSON: "))
                .isEqualTo(!WITHOUT_JSON.contains(command.getCommandName()));
    }

    @ParameterizedTest
    @MethodSource("commands")
    void everyCommandHasExamplesThatParse(CommandLine command) {
        List<String> lines = examples(command);
        assertThat(lines).isNotEmpty();
        for (String line : lines) {
            for (List<String> words : commandsIn(line)) {
                CommandLine root = command;
                while (root.getParent() != null) {
                    root = root.getParent();
                }
                var fresh = root;
                assertThatCode(() -> fresh.parseArgs(words.toArray(String[]::new)))
                        .as(line)
                        .doesNotThrowAnyException();
            }
        }
    }

    /** A mistake in the template would otherwise show only after the cluster has made the change. */
    @Test
    void everySubcommandOfAdminProtoExistsAndPrintsOnlyFieldsOfItsMessages() {
        var names = commands()
                .map(command -> command.getCommandSpec().qualifiedName())
                .toList();
        for (var method : AdminProto.getDescriptor().getServices().get(0).getMethods()) {
            var fields = Stream.of(method.getInputType(), method.getOutputType())
                    .flatMap(type -> type.getFields().stream())
                    .map(field -> "{" + field.getName() + "}")
                    .toList();
            for (var command : method.getOptions().getExtension(OptionsProto.subcommand)) {
                assertThat(names).contains("aitta " + command.getName());
                assertThat(Pattern.compile("\\{.*?}")
                                .matcher(command.getPrints())
                                .results()
                                .map(MatchResult::group))
                        .isSubsetOf(fields);
            }
        }
    }

    @Test
    void listsTheFieldsOfAResponseAndOfTheTypesInIt() {
        assertThat(new Shell("127.0.0.1:1").run("node", "list", "--help").out())
                .contains(
                        "\nJSON: ListNodesResponse, ",
                        "  epoch, nodes:[Node], minority_warning, counts:ClusterCounts\n",
                        "NODE_STATE_UP");
    }

    @Test
    void listsEveryCommandOnceUnderAHeading() {
        String help = new Shell("127.0.0.1:1").run("--help").out();
        try (var cli = new Cli(io())) {
            cli.commandLine()
                    .getSubcommands()
                    .keySet()
                    .forEach(name -> assertThat(help).containsOnlyOnce("\n  " + name + "  "));
        }
        assertThat(help)
                .contains("\nKeys:\n  get  ", "\nAliases:\n  move  ", "Alias for 'aitta node remove --drain'.")
                .doesNotContain("\n  use  ");
    }

    @Test
    void thePromptListsOnlyItsOwnCommands() {
        assertThat(new Shell("127.0.0.1:1").withInput("help\n").prompt().out())
                .contains("\nShell:\n  use  ")
                .doesNotContain("Running nodes:");
    }

    /** Returns the example lines of a command's help. A line that is continued with a backslash counts as one line. */
    private static List<String> examples(CommandLine command) {
        return String.join("\n", command.getCommandSpec().usageMessage().footer())
                .replaceAll("\\\\\n\\s*", "")
                .lines()
                .filter(line -> !line.isBlank())
                .toList();
    }

    /**
     * Returns the arguments of each {@code aitta} call in a shell line. A {@code use} line belongs to the prompt and is
     * one call.
     */
    private static List<List<String>> commandsIn(String line) {
        if (line.startsWith("  use ")) {
            return List.of(ShellWords.split(line));
        }
        var all = new ArrayList<List<String>>();
        Matcher aitta = Pattern.compile("(?<![\\w'/.-]|xargs )aitta ").matcher(line);
        while (aitta.find()) {
            String rest = line.substring(aitta.end());
            Matcher end = END.matcher(rest);
            all.add(ShellWords.split(end.find() ? rest.substring(0, end.start()) : rest));
        }
        assertThat(all).as(line).isNotEmpty();
        return all;
    }
}
