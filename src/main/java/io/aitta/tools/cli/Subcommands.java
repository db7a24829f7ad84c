package io.aitta.tools.cli;

import io.aitta.tools.cli.cluster.ClusterCommands;
import io.aitta.tools.cli.cluster.DerivedCommand;
import io.aitta.tools.cli.keys.KeyCommands;
import io.aitta.tools.cli.node.BootstrapCommand;
import io.aitta.tools.cli.node.ServeCommand;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Set;
import java.util.function.Supplier;
import java.util.stream.Stream;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;

/**
 * The subcommands of {@code aitta} and their aliases. Picocli builds the model of a command by reflection, and doing so
 * for all of them takes longer than most commands run. So a command line gets only the subcommand that it names.
 */
final class Subcommands {
    /** Commands that the help lists under one heading. */
    record Group(String heading, List<Class<?>> commands) {}

    /**
     * Another name for a command, possibly with options.
     *
     * @param path the words that normally name {@code command}
     */
    record Alias(String name, Class<?> command, String path, List<String> options) {
        @SuppressWarnings("JdkObsolete") // picocli passes the arguments as a Stack
        private CommandLine commandLine() {
            var alias = modelOf(command);
            CommandSpec spec = alias.getCommandSpec().name(name).preprocessor((arguments, self, argument, info) -> {
                options.forEach(arguments::push);
                return false;
            });
            String summary = "Alias for 'aitta " + (path + " " + String.join(" ", options)).strip() + "'.";
            var usage = spec.usageMessage();
            usage.description(Stream.concat(Stream.of(summary), Stream.of(usage.description()))
                    .toArray(String[]::new));
            return alias;
        }
    }

    static final List<Group> GROUPS = List.of(
            new Group("Running nodes", List.of(QuickstartCommand.class, ServeCommand.class, BootstrapCommand.class)),
            new Group("Keys", KeyCommands.BASIC),
            new Group("Batches and ranges", KeyCommands.BATCHES_AND_RANGES),
            new Group("Export and import", KeyCommands.EXPORT_AND_IMPORT),
            new Group("Backups", ClusterCommands.BACKUPS),
            new Group("Cluster administration", ClusterCommands.ADMINISTRATION),
            new Group("Replica placement", ClusterCommands.PLACEMENT),
            new Group("Monitoring and diagnostics", ClusterCommands.DIAGNOSTICS),
            new Group(
                    "Shell",
                    List.of(
                            ReplCommands.ReplCommand.class,
                            ClusterCommands.UseCommand.class,
                            ReplCommands.CompletionCommand.class,
                            ReplCommands.HelpCommand.class)));

    /** Aliases for users of the systems that docs/internals/origins.md describes, which have these names for the commands. */
    static final List<Alias> ALIASES = List.of(
            new Alias("move", ClusterCommands.MIGRATE, "migrate", List.of()),
            new Alias("leave", ClusterCommands.NODE_REMOVE, "node remove", List.of("--drain")));

    private static final Set<String> ONLY_AT_A_PROMPT = Set.of("use");
    private static final Set<String> NOT_AT_A_PROMPT = Set.of("quickstart", "serve", "bootstrap", "repl", "lock");

    private Subcommands() {}

    /**
     * Adds only the subcommand that the words name. If they name none, adds all subcommands, which the help or the
     * error message needs.
     */
    static void addTo(CommandLine root, boolean prompt, String... words) {
        var available = new LinkedHashMap<String, Supplier<Object>>();
        GROUPS.forEach(group ->
                group.commands().forEach(command -> available.put(nameOf(command), () -> modelOf(command))));
        ALIASES.forEach(alias -> available.put(alias.name(), alias::commandLine));
        available.keySet().removeAll(prompt ? NOT_AT_A_PROMPT : ONLY_AT_A_PROMPT);
        var operands = afterGlobalOptions(root.getCommandSpec(), words);
        int names = operands.indexOf("help") == 0 ? 2 : 1;
        var named = operands.stream().limit(names).toList();
        // The script for completion is made from the models of all commands.
        if (named.size() == names && available.keySet().containsAll(named) && !named.contains("completion")) {
            available.keySet().retainAll(named);
        }
        available.forEach((name, command) -> root.addSubcommand(name, command.get()));
    }

    private static CommandLine modelOf(Class<?> command) {
        var model = new CommandLine(command);
        // Only cluster commands have derived subcommands. The commands on keys start faster if they do not load the
        // descriptor of admin.proto.
        if (command.getPackage().equals(ClusterCommands.class.getPackage())) {
            DerivedCommand.addTo(model);
        }
        return model;
    }

    static String nameOf(Class<?> command) {
        return command.getAnnotation(Command.class).name();
    }

    /** Returns the words after the global options; none if --help is among those options. */
    private static List<String> afterGlobalOptions(CommandSpec root, String... words) {
        for (int i = 0; i < words.length; i++) {
            String[] nameAndValue = words[i].split("=", 2);
            OptionSpec option = root.optionsMap().get(nameAndValue[0]);
            if (option == null) {
                return List.of(words).subList(i, words.length);
            }
            if (option.usageHelp()) {
                break;
            }
            if (nameAndValue.length == 1) {
                i += option.arity().min();
            }
        }
        return List.of();
    }
}
