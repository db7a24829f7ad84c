package io.aitta.tools.cli.keys;

import io.aitta.Await;
import io.aitta.tools.cli.Shell;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;

/** A command that runs on a thread of its own. Closing interrupts it wherever it is, much as a crash would. */
final class RunningCommand implements AutoCloseable {
    private static final Duration LIMIT = Duration.ofSeconds(60);

    private final String line;
    private final CompletableFuture<Shell.Result> result = new CompletableFuture<>();
    private final Thread thread;

    RunningCommand(Shell shell, String line) {
        this.line = line;
        thread = new Thread(() -> result.completeAsync(() -> shell.runLine(line), Runnable::run), "command");
        thread.start();
    }

    /** Waits for a condition, and fails at once if the command has exited. */
    void await(String what, BooleanSupplier condition) {
        Await.until(what, LIMIT, () -> {
            if (result.isDone()) {
                throw new AssertionError(
                        "'" + line + "' has exited: " + result.join().err());
            }
            return condition.getAsBoolean();
        });
    }

    /** Waits until the command exits by itself. */
    Shell.Result exit() {
        Await.until("'" + line + "' exits", LIMIT, result::isDone);
        return result.join();
    }

    /** Interrupts the command, and waits for it. */
    Shell.Result interrupt() {
        thread.interrupt();
        return exit();
    }

    @Override
    public void close() {
        interrupt();
    }
}
