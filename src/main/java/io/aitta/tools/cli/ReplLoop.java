package io.aitta.tools.cli;

import io.aitta.common.ByteOrderMark;
import io.aitta.platform.config.OwnerOnly;
import io.aitta.tools.cli.command.CliSettings;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.IoStreams;
import io.aitta.tools.cli.command.ShellWords;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import org.jline.reader.EndOfFileException;
import org.jline.reader.LineReader;
import org.jline.reader.LineReaderBuilder;
import org.jline.reader.UserInterruptException;
import org.jline.terminal.Terminal;
import org.jline.terminal.TerminalBuilder;
import org.jline.utils.AttributedStringBuilder;
import org.jline.utils.AttributedStyle;

/**
 * Reads commands line by line and runs them. At a terminal, it shows a prompt with history and completion. It continues
 * after a command that fails.
 */
final class ReplLoop {
    private static final String HISTORY_FILE = ".aitta_history";

    private final Cli cli;
    private final IoStreams io;
    private int status = ExitStatus.DONE;

    ReplLoop(Cli cli, IoStreams io) {
        this.cli = cli;
        this.io = io;
    }

    /** Runs a prompt whose commands use these defaults. Returns the exit status of the last command. */
    static int run(IoStreams io, CliSettings defaults) {
        try (var cli = Cli.forPrompt(io, defaults)) {
            return new ReplLoop(cli, io).run();
        }
    }

    /** Returns the exit status of the last command; 0 if there was none. */
    int run() {
        try {
            if (io.terminal()) {
                fromTerminal();
            } else {
                fromPipe();
            }
        } catch (IOException e) {
            throw CommandException.badInput("commands cannot be read: " + e.getMessage());
        }
        return status;
    }

    private void fromPipe() throws IOException {
        var lines = new BufferedReader(new InputStreamReader(io.in(), StandardCharsets.UTF_8));
        String line = lines.readLine();
        while (line != null && continuesAfter(ByteOrderMark.strip(line))) {
            line = lines.readLine();
        }
    }

    private void fromTerminal() throws IOException {
        // To find out about grapheme clusters, JLine would send queries to the terminal, and wait for its response.
        try (Terminal terminal =
                TerminalBuilder.builder().system(true).graphemeCluster(false).build()) {
            at(terminal);
        }
    }

    /** Runs the prompt at a terminal until the user exits. */
    void at(Terminal terminal) {
        Path history = Path.of(home(), HISTORY_FILE);
        keepPrivate(history);
        NameCache tables = cli.tableNames();
        NameCache nodes = cli.nodeNames();
        LineReader reader = LineReaderBuilder.builder()
                .terminal(terminal)
                .appName("aitta")
                .completer(new CommandCompleter(cli.commandLine().getCommandSpec(), tables, nodes))
                .variable(LineReader.HISTORY_FILE, history)
                .option(LineReader.Option.DISABLE_EVENT_EXPANSION, true)
                .build();
        Thread running = Thread.currentThread();
        // This handler interrupts a running command. The line reader installs its own while it reads input.
        terminal.handle(Terminal.Signal.INT, signal -> running.interrupt());
        boolean more = true;
        while (more) {
            tables.known();
            nodes.known();
            more = continuesAfter(readLine(reader));
            if (Thread.interrupted()) {
                io.err().println();
            }
        }
    }

    /**
     * Creates the history file with owner-only permissions, because it contains values that the user has set. The line
     * reader would make it readable by others.
     */
    private static void keepPrivate(Path history) {
        try {
            OwnerOnly.open(history, StandardOpenOption.CREATE, StandardOpenOption.APPEND)
                    .close();
        } catch (IOException | UnsupportedOperationException e) {
            // The file system has no such permissions, or the line reader will report the problem.
        }
    }

    private String home() {
        return io.environment().getOrDefault("HOME", System.getProperty("user.home"));
    }

    /** Ctrl-C clears a line that has text. On an empty line, Ctrl-C and Ctrl-D exit the prompt. */
    private String readLine(LineReader reader) {
        try {
            return reader.readLine(prompt());
        } catch (UserInterruptException e) {
            return e.getPartialLine().isBlank() ? "exit" : "";
        } catch (EndOfFileException e) {
            return "exit";
        }
    }

    /** Returns the prompt's text, which includes the selected table unless that is the default table. */
    private String prompt() {
        String table = cli.table().equals(CliSettings.DEFAULT_TABLE) ? "" : ":" + cli.table();
        return io.colours()
                ? new AttributedStringBuilder()
                        .styled(AttributedStyle.BOLD.foreground(AttributedStyle.CYAN), "aitta" + table)
                        .append("> ")
                        .toAnsi()
                : "aitta" + table + "> ";
    }

    private boolean continuesAfter(String line) {
        List<String> words;
        try {
            words = ShellWords.split(line);
        } catch (CommandException e) {
            io.err().println("aitta: " + e.getMessage());
            status = e.status();
            return true;
        }
        if (words.isEmpty()) {
            return true;
        }
        if (words.size() == 1 && (words.get(0).equals("exit") || words.get(0).equals("quit"))) {
            return false;
        }
        status = cli.run(words.toArray(String[]::new));
        return status != ExitStatus.BROKEN_PIPE;
    }
}
