package io.aitta.tools.cli.command;

import com.google.protobuf.Message;
import io.aitta.tools.cli.text.ProgressDisplay;
import java.time.Duration;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Supplier;
import picocli.CommandLine.Option;

/** The option to reprint a result whenever it changes. On a terminal, the output is redrawn in place. */
public final class FollowMixin {
    private static final Duration INTERVAL = Duration.ofSeconds(1);

    @Option(
            names = "--follow",
            description = "Update the output until Ctrl-C: in place on a terminal, otherwise by printing it again "
                    + "after a change.")
    private boolean follow;

    public boolean isGiven() {
        return follow;
    }

    /** Prints a cluster response once or, with the option, until Ctrl-C. Returns the exit status. */
    public <R extends Message> int print(CliCommand command, Supplier<R> request, Function<R, String> text) {
        if (!follow) {
            return command.print(request.get(), text);
        }
        ProgressDisplay display = display(command);
        Polling.poll(Optional.empty(), INTERVAL, () -> {
            display.show(command.format(request.get(), text));
            return Polling.Status.pending("following");
        });
        return ExitStatus.DONE;
    }

    /** Returns a display on stdout. JSON is never redrawn, because programs read it line by line. */
    public static ProgressDisplay display(CliCommand command) {
        return new ProgressDisplay(command.io().out(), command.io().terminal() && !command.isJson());
    }
}
