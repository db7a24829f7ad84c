package io.aitta.tools.cli.command;

import com.fasterxml.jackson.databind.node.ObjectNode;
import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.aitta.client.AittaClient;
import io.aitta.client.AittaException;
import io.aitta.client.AittaTable;
import io.aitta.client.Endpoint;
import io.aitta.common.OutsideText;
import io.aitta.proto.v1.AdminGrpc;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.LockingGrpc;
import io.aitta.tools.cli.text.Json;
import io.aitta.tools.cli.text.ProgressDisplay;
import io.aitta.tools.cli.text.Text;
import java.io.InputStream;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Spec;

/**
 * The base class for most commands. It gives them the common options, the input and output, and a client for the
 * cluster.
 */
public abstract class CliCommand implements Callable<Integer> {
    @Spec
    public CommandSpec spec;

    @SuppressWarnings("NullAway.Init") // set by attach
    private IoStreams io;

    @SuppressWarnings("NullAway.Init") // set by attach
    private CliSettings defaults;

    @SuppressWarnings("NullAway.Init") // set by attach
    private Clients clients;

    private boolean prompt;

    @SuppressWarnings("NullAway.Init") // set by attach
    private ProgressDisplay progress;

    public final void attach(IoStreams io, CliSettings defaults, Clients clients, boolean prompt) {
        this.io = io;
        this.defaults = defaults;
        this.clients = clients;
        this.prompt = prompt;
        this.progress = new ProgressDisplay(io.err(), io.terminal());
    }

    public final boolean isJson() {
        return settings().output() == Output.JSON;
    }

    public final AittaTable table() {
        return client().table(settings().table()).withDeadline(settings().timeout());
    }

    public final AdminGrpc.AdminBlockingStub admin() {
        return Clients.admin(client(), settings().timeout());
    }

    /** For the methods that {@link AittaTable} lacks. As with {@link #admin}, the timeout counts from now. */
    public final KvGrpc.KvBlockingStub kv() {
        var admin = admin();
        return KvGrpc.newBlockingStub(admin.getChannel())
                .withDeadline(admin.getCallOptions().getDeadline());
    }

    /** Like {@link #kv}. */
    public final LockingGrpc.LockingBlockingStub locking() {
        var admin = admin();
        return LockingGrpc.newBlockingStub(admin.getChannel())
                .withDeadline(admin.getCallOptions().getDeadline());
    }

    /** Returns the --timeout of this command line; empty if it has none. */
    public final Optional<Duration> timeoutOption() {
        return globalOptions().timeoutOption();
    }

    /** Returns the --table of this command line; empty if it has none, even if a table was selected at the prompt. */
    public final Optional<String> tableOption() {
        return globalOptions().tableOption();
    }

    /** Returns the defaults, overridden by the options of this command line. */
    public final CliSettings settings() {
        return globalOptions().applyTo(defaults);
    }

    private GlobalOptions globalOptions() {
        return (GlobalOptions) spec.root().userObject();
    }

    public final IoStreams io() {
        return io;
    }

    /** Returns the progress display. It writes to stderr, because stdout is reserved for results. */
    public final ProgressDisplay progress() {
        return progress;
    }

    /** Returns standard input as a data source. Fails if the REPL is reading commands from it. */
    public final InputStream stdin() {
        if (prompt) {
            throw CommandException.badInput("'-' would read the commands that follow; use --file or --hex here");
        }
        return io.in();
    }

    /** Prints a result as one line of text or as JSON. Returns the success exit status. */
    public final int printResult(String text, Supplier<ObjectNode> json) {
        return print(() -> text + "\n", json);
    }

    /** Prints a cluster response as one line of text or as JSON. Returns the success exit status. */
    public final int printResult(String text, Message response) {
        return print(response, _ -> text + "\n");
    }

    /** Like {@link #printResult(String, Message)}, for text that includes its line endings. */
    public final <R extends Message> int print(R response, Function<R, String> text) {
        printText(format(response, text));
        return ExitStatus.DONE;
    }

    /** Formats a cluster response in the selected output format, with a trailing newline. */
    public final <R extends Message> String format(R response, Function<R, String> text) {
        return isJson() ? Json.print(response) + "\n" : text.apply(response);
    }

    /**
     * Like {@link #printResult(String, Supplier)}, for text that includes its line endings. Calls only the supplier of
     * the selected output format.
     */
    public final int print(Supplier<String> text, Supplier<ObjectNode> json) {
        printText(isJson() ? Json.print(json.get()) + "\n" : text.get());
        return ExitStatus.DONE;
    }

    /**
     * Prints the parts as one line. Each part is a {@code String}, or a {@link ByteString}, which is escaped by
     * {@link Values#escape}.
     */
    public final void printLine(Object... parts) {
        for (Object part : parts) {
            if (part instanceof ByteString bytes) {
                printBytes(Values.escape(bytes));
            } else {
                printText((String) part);
            }
        }
        printText("\n");
    }

    /** Prints text without appending a newline. A terminal gets no control characters, which a key or value may contain. */
    public final void printText(String text) {
        io.out().print(io.terminal() ? OutsideText.lines(text) : text);
    }

    public final void printJson(ObjectNode json) {
        printText(Json.print(json) + "\n");
    }

    public final void printBytes(ByteString bytes) {
        if (io.terminal()) {
            printText(bytes.toStringUtf8());
        } else {
            io.out().writeBytes(bytes.toByteArray());
        }
    }

    /** Returns the error for a key that does not exist. If the output format is JSON, prints the result first. */
    public final CommandException notFound(String key, ObjectNode json) {
        print(() -> "", () -> json);
        return CommandException.notFound("key " + Text.quote(key) + " not found");
    }

    /** Prints a warning or an error on stderr, in one line. The command continues. */
    public final void warn(@Nullable String sentence) {
        progress.println(spec.qualifiedName() + ": " + sentence);
    }

    /** Like {@link #warn(String)}. Returns the exit status for the failure. */
    public final int warn(String about, AittaException failure) {
        warn(about + ": " + CommandException.describe(failure));
        return ExitStatus.of(failure);
    }

    /** Returns a client bootstrapped from this node alone, so it uses only the nodes that this one can reach. */
    public final AittaClient client(Endpoint node) {
        return clients.of(List.of(node), settings().security());
    }

    public final AittaClient client() {
        return clients.of(settings().parsedEndpoints(), settings().security());
    }
}
