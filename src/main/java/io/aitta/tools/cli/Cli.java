package io.aitta.tools.cli;

import static java.util.Objects.requireNonNullElse;

import io.aitta.client.AittaException;
import io.aitta.common.OutsideText;
import io.aitta.platform.config.ConfigException;
import io.aitta.platform.config.LocalPaths;
import io.aitta.proto.v1.AdminGrpc;
import io.aitta.proto.v1.ListNodesRequest;
import io.aitta.proto.v1.ListTablesRequest;
import io.aitta.proto.v1.Node;
import io.aitta.proto.v1.Table;
import io.aitta.tools.cli.cluster.ClusterCommands;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.CliSettings;
import io.aitta.tools.cli.command.Clients;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.IoStreams;
import io.aitta.tools.cli.command.ResultStream;
import io.aitta.tools.cli.text.Durations;
import io.aitta.tools.cli.text.Text;
import java.io.PrintWriter;
import java.nio.charset.StandardCharsets;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Help.Ansi;
import picocli.CommandLine.MissingParameterException;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.TypeConversionException;
import picocli.CommandLine.UnmatchedArgumentException;

/**
 * Runs command lines sequentially, with shared clients. It serves both one-shot commands and the REPL. A command that
 * fails prints one sentence and returns its exit status; it never throws. Not thread-safe.
 */
final class Cli implements AutoCloseable {
    /** Java replaces bytes that are not valid UTF-8 by this character. */
    private static final char NOT_UTF8 = '\uFFFD';

    private static final int MAX_STACK_FRAMES = 4;

    static {
        // Otherwise picocli searches all jars for Groovy, and builds converters for types that no option uses.
        System.setProperty("picocli.disable.closures", "true");
        System.setProperty("picocli.converters.excludes", "java.sql.*,java.time.*");
    }

    private final IoStreams io;
    private CliSettings defaults;
    /**
     * Whether this instance serves a prompt, whose commands come from standard input. If so, no command can read data
     * from standard input.
     */
    private final boolean prompt;

    private final Clients clients = new Clients();
    private final RedisPrompt redis;

    Cli(IoStreams io) {
        this(io, CliSettings.defaults(io.environment()), false);
    }

    private Cli(IoStreams io, CliSettings defaults, boolean prompt) {
        this.io = io;
        this.defaults = defaults;
        this.prompt = prompt;
        redis = new RedisPrompt(io, clients);
    }

    /** Returns an instance for commands that are read from standard input. */
    static Cli forPrompt(IoStreams io, CliSettings defaults) {
        return new Cli(io, defaults, true);
    }

    /** Runs a command line that has already been split into words. */
    int run(String... words) {
        int status = execute(commandLineFor(words), words);
        Optional<String> problem = flush();
        if (problem.isPresent()) {
            status = notWritten(problem.get());
        }
        io.err().flush();
        return status;
    }

    /** Flushes the output. Returns the reason if that fails. */
    private Optional<String> flush() {
        try {
            io.out().flush();
            return Optional.empty();
        } catch (ResultStream.Failure e) {
            return Optional.of(requireNonNullElse(e.getMessage(), "unknown error"));
        }
    }

    private int notWritten(String problem) {
        if (problem.contains("Broken pipe")) {
            // The program that reads the output has exited, as in 'aitta scan | head'. This needs no message.
            return ExitStatus.BROKEN_PIPE;
        }
        io.err().println("aitta: the output could not be written, or not all of it: " + problem);
        return ExitStatus.OUTCOME_UNKNOWN;
    }

    private int execute(CommandLine root, String... words) {
        if (Arrays.stream(words)
                .anyMatch(word -> word.indexOf(NOT_UTF8) >= 0
                        || !StandardCharsets.UTF_8.newEncoder().canEncode(word))) {
            return fail(
                    root,
                    ExitStatus.BAD_INPUT,
                    "an argument holds bytes that are not UTF-8 text, and they would be lost; give such a value with"
                            + " --file or --hex");
        }
        var misspelt = prompt ? Optional.<String>empty() : MisspeltVariables.problem(io.environment(), List.of(words));
        if (misspelt.isPresent()) {
            return fail(root, ExitStatus.BAD_INPUT, misspelt.get());
        }
        try {
            return isForRedis(root, words) ? runRedis(root, words) : root.execute(words);
        } catch (ResultStream.Failure e) {
            return ExitStatus.OUTCOME_UNKNOWN; // run() notices the same failure and reports it
        } catch (OutOfMemoryError e) {
            return fail(
                    root,
                    ExitStatus.OUTCOME_UNKNOWN,
                    "there is not enough memory for this; ask for less at once, or for smaller values");
        }
    }

    /**
     * Whether a line at the prompt is a Redis command. A name that both Aitta and Redis have, such as get, means
     * Aitta's command in lower case, and Redis's command in any other spelling.
     */
    private boolean isForRedis(CommandLine root, String... words) {
        return prompt
                && words.length > 0
                && !root.getSubcommands().containsKey(words[0])
                && RedisPrompt.isCommand(words[0]);
    }

    private int runRedis(CommandLine root, String... words) {
        try {
            return redis.run(defaults, words);
        } catch (CommandException | AittaException e) {
            return failed(root, e);
        }
    }

    /** Returns the model of all commands. */
    CommandLine commandLine() {
        return commandLineFor();
    }

    /** Builds a picocli model for these words. Models cannot be reused, because they hold the parsed values. */
    CommandLine commandLineFor(String... words) {
        var root = new CommandLine(new Aitta());
        Subcommands.addTo(root, prompt, words);
        // Arguments are taken literally: '@alice' is not an argument file, '-temp' is not '-t emp', and the word after
        // '--if-value' is always its value.
        root.setExpandAtFiles(false);
        root.setPosixClusteredShortOptionsAllowed(false);
        root.setAllowOptionsAsOptionParameters(true);
        CommandLine serve = root.getSubcommands().get("serve");
        if (serve != null) {
            // Allow the familiar -Dkey=value syntax. This is safe because serve takes no keys or values as operands.
            serve.setPosixClusteredShortOptionsAllowed(true);
            // No setting's value begins with a dash, and --force-new-cluster may be followed directly by an option.
            serve.setAllowOptionsAsOptionParameters(false);
        }
        // The arguments of a Redis command, such as -inf, are not options.
        Optional.ofNullable(root.getSubcommands().get("redis")).ifPresent(redis -> redis.setStopAtPositional(true));
        root.registerConverter(Path.class, Cli::path);
        root.registerConverter(Duration.class, Durations::parsePositive);
        eachCommand(root, this::prepare);
        root.setOut(new PrintWriter(io.out(), true, StandardCharsets.UTF_8));
        root.setErr(new PrintWriter(io.err(), true, StandardCharsets.UTF_8));
        root.setColorScheme(CommandLine.Help.defaultColorScheme(io.colours() ? Ansi.AUTO : Ansi.OFF));
        root.setParameterExceptionHandler((e, args) -> fail(e.getCommandLine(), ExitStatus.BAD_INPUT, sentence(e)));
        root.setExecutionExceptionHandler((e, command, result) -> failed(command, e));
        return root;
    }

    /**
     * Converts an argument to a path. Rejects an empty argument, as an unset shell variable yields, because Java would
     * take it as the current directory.
     */
    private static Path path(String word) {
        if (word.isBlank()) {
            throw new TypeConversionException("the name of a file or directory is missing");
        }
        try {
            return LocalPaths.of(word);
        } catch (ConfigException e) {
            throw new TypeConversionException(e.getMessage());
        } catch (InvalidPathException e) {
            throw new TypeConversionException(noPath(e));
        }
    }

    private static String noPath(InvalidPathException e) {
        return Text.quote(e.getInput()) + " cannot be the name of a file";
    }

    private void use(String table) {
        defaults = new CliSettings(
                defaults.endpoints(), defaults.security(), table, defaults.output(), defaults.timeout());
    }

    /** Returns the table for commands that do not name one. */
    String table() {
        return defaults.table();
    }

    /** Returns the names of tables, for completion. They are fetched in the background. */
    NameCache tableNames() {
        return names(admin -> admin.listTables(ListTablesRequest.getDefaultInstance()).getTablesList().stream()
                .map(Table::getName)
                .toList());
    }

    /** Returns the names of nodes, for completion. They are fetched in the background. */
    NameCache nodeNames() {
        return names(admin -> admin.listNodes(ListNodesRequest.getDefaultInstance()).getNodesList().stream()
                .map(Node::getId)
                .toList());
    }

    private NameCache names(Function<AdminGrpc.AdminBlockingStub, List<String>> request) {
        return new NameCache(
                () -> {
                    try {
                        var client = clients.of(defaults.parsedEndpoints(), defaults.security());
                        var admin = Clients.admin(client, defaults.timeout());
                        return CompletableFuture.supplyAsync(() -> request.apply(admin));
                    } catch (CommandException e) {
                        return CompletableFuture.failedFuture(e);
                    }
                },
                System::nanoTime);
    }

    private void prepare(CommandLine command) {
        if (command.getCommand() instanceof CliCommand cluster) {
            cluster.attach(io, defaults, clients, prompt);
        }
        if (command.getCommand() instanceof ClusterCommands.UseCommand use) {
            use.onUse(this::use);
        }
        HelpFormat.applyTo(command);
    }

    private static void eachCommand(CommandLine command, Consumer<CommandLine> action) {
        action.accept(command);
        command.getSubcommands().values().forEach(sub -> eachCommand(sub, action));
    }

    private int failed(CommandLine command, Exception e) {
        if (e instanceof CommandException failure) {
            List<String> lines = failure.lines();
            int status = fail(command, failure.status(), lines.get(0));
            lines.stream().skip(1).map(OutsideText::line).forEach(io.err()::println);
            return status;
        }
        if (e instanceof AittaException failure) {
            String hint = switch (failure.reason()) {
                case UNREACHABLE ->
                    "; start it, or give other nodes with --endpoints; 'aitta quickstart' starts a cluster to try out";
                case NO_TOKEN -> "; give your token file with --token-file";
                default -> "";
            };
            return fail(command, ExitStatus.of(failure), CommandException.describe(failure) + hint);
        }
        if (e instanceof TypeConversionException || e instanceof ConfigException) {
            return fail(command, ExitStatus.BAD_INPUT, e.getMessage());
        }
        if (e instanceof InvalidPathException wrong) {
            return fail(command, ExitStatus.BAD_INPUT, noPath(wrong));
        }
        if (e instanceof InterruptedException) {
            Thread.currentThread().interrupt(); // the prompt checks this flag
            return fail(command, ExitStatus.INTERRUPTED, "interrupted");
        }
        return fail(command, ExitStatus.OUTCOME_UNKNOWN, "internal error; please report it: " + describeBug(e));
    }

    /** Describes an unexpected exception in one line, with the stack frames from Aitta's own code. */
    private static String describeBug(Throwable failure) {
        Throwable cause = failure;
        while (cause.getCause() != null) {
            cause = cause.getCause();
        }
        return cause.toString().replaceAll("\\s+", " ")
                + Stream.of(cause.getStackTrace())
                        .filter(frame -> frame.getClassName().startsWith("io.aitta."))
                        .limit(MAX_STACK_FRAMES)
                        .map(frame -> " < " + frame.getFileName() + ":" + frame.getLineNumber())
                        .collect(Collectors.joining());
    }

    private int fail(CommandLine command, int status, @Nullable String sentence) {
        flush();
        io.err().println(command.getCommandSpec().qualifiedName() + ": " + OutsideText.line(String.valueOf(sentence)));
        return status;
    }

    private static String sentence(ParameterException e) {
        String seeHelp = "; see '" + e.getCommandLine().getCommandSpec().qualifiedName() + " --help'";
        if (e instanceof UnmatchedArgumentException unmatched) {
            return unmatched(unmatched, seeHelp);
        }
        if (e instanceof MissingParameterException missing
                && missing.getMissing().stream().noneMatch(ArgSpec::isOption)) {
            return "missing "
                    + missing.getMissing().stream().map(ArgSpec::paramLabel).collect(Collectors.joining(" and "))
                    + seeHelp;
        }
        String message = requireNonNullElse(e.getMessage(), "invalid arguments");
        return Character.toLowerCase(message.charAt(0)) + message.substring(1);
    }

    private static String unmatched(UnmatchedArgumentException e, String seeHelp) {
        String word = e.getUnmatched().get(0);
        CommandSpec command = e.getCommandLine().getCommandSpec();
        List<String> similar;
        String what;
        if (e.isUnknownOption()) {
            what = "unknown option ";
            similar = Suggestions.of(word, command.optionsMap().keySet());
        } else {
            boolean takesOthers = command.subcommands().isEmpty()
                    || !command.positionalParameters().isEmpty();
            what = takesOthers ? "unexpected argument " : "unknown command ";
            similar = Suggestions.of(word, command.subcommands().keySet());
        }
        if (similar.isEmpty()) {
            String dashes = e.isUnknownOption() ? " (put -- before a key or value that begins with '-')" : "";
            return what + Text.quote(word) + dashes + seeHelp;
        }
        return what + Text.quote(word) + "; did you mean "
                + similar.stream().map(Text::quote).collect(Collectors.joining(" or ")) + "?";
    }

    @Override
    public void close() {
        redis.close();
        clients.close();
        flush();
    }
}
