package io.aitta.tools.cli;

import io.aitta.platform.config.ServeOptions;
import io.aitta.tools.cli.command.IoStreams;
import io.aitta.tools.cli.node.ServeCommand;
import java.util.List;
import picocli.CommandLine.ParseResult;

/** Parses command lines as {@code aitta} does, but runs nothing. Used by the tests of the deployment files. */
public final class StartCommands {
    private StartCommands() {}

    /** @param words the arguments of {@code aitta}, beginning with {@code serve}; unknown options throw */
    public static ServeOptions serve(List<String> words) {
        return ((ServeCommand) parse(words).subcommand().commandSpec().userObject()).options();
    }

    /** Throws if the command or one of its options or parameters does not exist. */
    public static void check(List<String> words) {
        parse(words);
    }

    private static ParseResult parse(List<String> words) {
        try (var cli = new Cli(IoStreams.ofProcess())) {
            return cli.commandLine().parseArgs(words.toArray(String[]::new));
        }
    }
}
