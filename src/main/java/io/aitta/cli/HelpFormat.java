package io.aitta.cli;

import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import picocli.CommandLine;
import picocli.CommandLine.Help;
import picocli.CommandLine.Help.Column;
import picocli.CommandLine.Help.Column.Overflow;
import picocli.CommandLine.Model.UsageMessageSpec;

/**
 * The layout of {@code --help}. In a command's annotation, each element of the description is a paragraph, the footer's
 * heading describes the JSON output, and the footer has the examples.
 */
final class HelpFormat {
    private static final int WIDTH = 100;
    private static final int NAME_WIDTH = 20;

    /** The exit codes as the help explains them; see {@link ExitStatus}. */
    private static final Map<String, String> EXIT_CODES = UsageMessageSpec.keyValuesMap(
            "0:done",
            "1:not found: the key, table, node or the like; or a condition does not hold, or a wait timed out",
            "2:bad input: the command line is wrong, or a key, value or name is not acceptable",
            "3:rejected or unavailable: nothing happened",
            "4:outcome unknown: it may or may not have happened; or the output could not be written",
            "141:the program that reads the output has exited");

    private HelpFormat() {}

    /** Sets the layout of one command. Call it once, before anything is parsed. */
    static void applyTo(CommandLine command) {
        UsageMessageSpec usage = command.getCommandSpec().usageMessage();
        usage.width(WIDTH).longOptionsMaxWidth(30).sortOptions(false).synopsisSubcommandLabel("COMMAND");
        usage.descriptionHeading("%n");
        usage.description(String.join("\n\n", usage.description()).split("\n", -1));
        usage.parameterListHeading("%nParameters:%n");
        usage.optionListHeading("%nOptions:%n");
        usage.exitCodeListHeading("%nExit codes:%n").exitCodeList(EXIT_CODES);
        if (command.getParent() == null) {
            usage.commandListHeading("");
            usage.sectionMap().put(UsageMessageSpec.SECTION_KEY_COMMAND_LIST, HelpFormat::commandsByGroup);
        } else {
            usage.commandListHeading("%nCommands:%n");
        }
        if (command.getCommand() instanceof Callable) {
            String json = usage.footerHeading().isEmpty()
                    ? ""
                    : "\n" + usage.footerHeading().strip() + "\n";
            usage.footer((json + "\nExamples:\n" + String.join("\n", usage.footer())).split("\n"));
            usage.footerHeading("");
        }
    }

    private static String commandsByGroup(Help help) {
        var text = new StringBuilder();
        for (Subcommands.Group group : Subcommands.GROUPS) {
            text.append(commands(help, group.heading(), group.commands().stream().map(Subcommands::nameOf)));
        }
        return text + commands(help, "Aliases", Subcommands.ALIASES.stream().map(Subcommands.Alias::name));
    }

    /** Lists the commands that are available here under a heading; empty if there is none. */
    private static String commands(Help help, String heading, Stream<String> names) {
        Help.TextTable table = twoColumns(help, NAME_WIDTH);
        names.map(help.subcommands()::get).filter(Objects::nonNull).forEach(command -> {
            String summary = command.commandSpec().usageMessage().description()[0];
            table.addRowValues(command.commandNamesText(", "), help.ansi().text(summary));
        });
        return table.rowCount() == 0 ? "" : "\n" + heading + ":\n" + table;
    }

    private static Help.TextTable twoColumns(Help help, int firstWidth) {
        return Help.TextTable.forColumns(
                help.colorScheme(),
                new Column(firstWidth, 2, Overflow.SPAN),
                new Column(WIDTH - firstWidth, 0, Overflow.WRAP));
    }
}
