package io.aitta.tools.cli;

import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.text.Text;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.AutoComplete;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** The commands {@code repl}, {@code help} and {@code completion}. */
final class ReplCommands {
    private ReplCommands() {}

    @Command(
            name = "repl",
            description = {
                "Opens a prompt on a cluster.",
                "Enter commands without 'aitta'; quickstart, serve and repl are not available. Quote words "
                        + "as in a shell ('a b', \"a b\", \\). Blank lines and lines that begin with # are ignored. 'use "
                        + "TABLE' chooses the table. Tab completes commands, options and names; 'help COMMAND' "
                        + "explains a command. Ctrl-C aborts a command; exit, quit or Ctrl-D close the prompt. The history "
                        + "is in ~/.aitta_history.",
                "Redis commands work as in redis-cli: GET k, hgetall h, keys *. A name that Aitta has too, such as "
                        + "get or scan, is the Redis command in upper case. Tab completes them in upper case.",
                "Global options are the defaults for all commands of the prompt. If stdin is not a terminal, "
                        + "the commands are read from stdin, and the exit code is that of the last."
            },
            footer = {
                "  aitta repl",
                "  aitta --endpoints 10.0.0.1:7400 -t orders repl",
                "  printf 'use orders\\nget 42\\n' | aitta -o json repl"
            })
    static final class ReplCommand extends CliCommand {
        @Override
        public Integer call() {
            return ReplLoop.run(io(), settings());
        }
    }

    /**
     * {@code help table create} is the same as {@code table create --help}. Picocli's built-in help command is not
     * used, because its -h would conflict with the inherited global option.
     */
    @Command(
            name = "help",
            description = "Prints the help of a command.",
            footer = {"  aitta help", "  aitta help table create"})
    static final class HelpCommand implements Callable<Integer> {
        @Spec
        private CommandSpec spec;

        @Parameters(arity = "0..*", paramLabel = "COMMAND", description = "The command (default: aitta itself).")
        private List<String> words = List.of();

        @Override
        public Integer call() {
            CommandLine command = spec.root().commandLine();
            for (String word : words) {
                CommandLine next = command.getSubcommands().get(word);
                if (next == null && words.size() == 1 && RedisPrompt.isCommand(word)) {
                    command.getOut()
                            .println(Text.quote(word) + " is a Redis command, which the prompt runs as redis-cli does. "
                                    + "docs/reference/redis-commands.md has its arguments and limits.");
                    return ExitStatus.DONE;
                } else if (next == null) {
                    throw CommandException.badInput(
                            "there is no command " + Text.quote(String.join(" ", words)) + "; 'aitta help' lists them");
                }
                command = next;
            }
            command.usage(command.getOut());
            return ExitStatus.DONE;
        }
    }

    @Command(
            name = "completion",
            description = {
                "Prints a script for command completion in a shell.",
                "Load it in the start file of the shell, or now for this session only."
            },
            footer = {
                "  source <(aitta completion bash)                    now",
                "  aitta completion bash > ~/.aitta-completion        for good: 'source ~/.aitta-completion' in ~/.bashrc",
                "  aitta completion zsh > ~/.aitta-completion         for good: the same in ~/.zshrc"
            })
    static final class CompletionCommand extends CliCommand {
        /** The supported shells. */
        static final class Shells extends ArrayList<String> {
            Shells() {
                super(List.of("bash", "zsh"));
            }
        }

        @Parameters(paramLabel = "bash|zsh", completionCandidates = Shells.class, description = "The shell.")
        private String shell;

        @Override
        public Integer call() {
            if (!shell.equals("bash") && !shell.equals("zsh")) {
                throw CommandException.badInput("there is a script for bash and for zsh, not for " + Text.quote(shell));
            }
            // The same script works for both shells, and detects which one is running it.
            printText(AutoComplete.bash(spec.root().name(), spec.root().commandLine()));
            return ExitStatus.DONE;
        }
    }
}
