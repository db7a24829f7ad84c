package io.aitta.tools.cli;

import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.EnumValueDescriptor;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Descriptors.FieldDescriptor.JavaType;
import io.aitta.proto.v1.AdminProto;
import io.aitta.tools.cli.cluster.DerivedCommand;
import io.aitta.tools.cli.command.JsonResponse;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.function.Function;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import picocli.CommandLine;
import picocli.CommandLine.Help;
import picocli.CommandLine.Help.Column;
import picocli.CommandLine.Help.Column.Overflow;
import picocli.CommandLine.Model.UsageMessageSpec;

/**
 * The layout of {@code --help}. In a command's annotation, each element of the description is a paragraph, the footer's
 * heading describes the JSON output as far as {@link JsonResponse} does not, and the footer has the examples.
 */
final class HelpFormat {
    private static final int WIDTH = 100;
    private static final int NAME_WIDTH = 20;

    /** Matches the start of a line that is longer than {@link #WIDTH}, up to the last comma or space that fits. */
    private static final Pattern LONG_LINE =
            Pattern.compile("(?m)^(?=.{" + (WIDTH + 1) + "})(.{0," + (WIDTH - 1) + "}(?:,|\\S(?= ))) ?");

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
            usage.sectionMap().put(UsageMessageSpec.SECTION_KEY_FOOTER_HEADING, help -> json(help) + "\nExamples:\n");
        }
    }

    private static String json(Help help) {
        String notes = help.commandSpec().usageMessage().footerHeading().strip();
        List<String> responses = responses(help.commandSpec().userObject());
        String text =
                (responses.isEmpty() ? "" : schema(help, responses)) + (notes.isEmpty() ? "" : wrap(notes) + "\n");
        return text.isEmpty() ? "" : "\n" + text;
    }

    private static List<String> responses(Object command) {
        if (command instanceof DerivedCommand derived) {
            return List.of(derived.responseType());
        }
        return Stream.ofNullable(command.getClass().getAnnotation(JsonResponse.class))
                .flatMap(response -> Stream.of(response.value()))
                .map(Class::getSimpleName)
                .toList();
    }

    /** Breaks long lines after a comma or at a space. picocli would split a list of JSON fields within a name. */
    private static String wrap(String text) {
        String wrapped = LONG_LINE.matcher(text).replaceAll("$1\n      ");
        return wrapped.equals(text) ? text : wrap(wrapped);
    }

    /** Lists the fields of the responses and of the types in them, from admin.proto, so the list cannot go stale. */
    private static String schema(Help help, List<String> names) {
        var types = new LinkedHashMap<String, String>();
        names.forEach(name -> collect(AdminProto.getDescriptor().findMessageTypeByName(name), types));
        int longest = types.keySet().stream().mapToInt(String::length).max().orElseThrow();
        Help.TextTable table = twoColumns(help, longest + 4);
        types.forEach(table::addRowValues);
        return "JSON: " + String.join(" or ", names) + ", as in the HTTP API; 64-bit integers are strings\n" + table;
    }

    private static void collect(Descriptor message, Map<String, String> types) {
        if (types.putIfAbsent(message.getName(), join(message.getFields(), HelpFormat::field)) != null) {
            return;
        }
        for (FieldDescriptor field : message.getFields()) {
            if (field.getJavaType() == JavaType.ENUM) {
                var constants = field.getEnumType().getValues();
                types.put(field.getEnumType().getName(), join(constants, EnumValueDescriptor::getName));
            } else if (field.getJavaType() == JavaType.MESSAGE && !field.isMapField()) {
                collect(field.getMessageType(), types);
            }
        }
    }

    private static String field(FieldDescriptor field) {
        if (field.isMapField()) {
            return field.getName() + ":{..}";
        }
        String type = switch (field.getJavaType()) {
            case MESSAGE -> field.getMessageType().getName();
            case ENUM -> field.getEnumType().getName();
            default -> field.isRepeated() ? ".." : "";
        };
        return field.getName() + (type.isEmpty() ? "" : field.isRepeated() ? ":[" + type + "]" : ":" + type);
    }

    private static <T> String join(List<T> items, Function<T, String> text) {
        return items.stream().map(text).collect(Collectors.joining(", "));
    }

    private static String commandsByGroup(Help help) {
        var text = new StringBuilder();
        for (Subcommands.Group group : Subcommands.GROUPS) {
            text.append(
                    commands(help, group.heading(), group.commands().stream().map(Subcommands::nameOf)));
        }
        return text + commands(help, "Aliases", Subcommands.ALIASES.stream().map(Subcommands.Alias::name));
    }

    /**
     * Lists the named commands under a heading, leaving out those that are not available, such as serve at a prompt.
     * Returns an empty string if none is left.
     */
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
