package io.aitta.tools.cli.keys;

import io.aitta.client.AittaException;
import io.aitta.client.Lease;
import io.aitta.client.Mutex;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.text.Text;
import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.Stream;
import org.jline.utils.Signals;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Runs a program under a {@link Mutex}. */
@Command(
        name = "lock",
        description = {
            "Runs a command while holding a distributed lock.",
            "Waits its turn for the lock, keeps it alive while the command runs, releases it, and exits with the command's "
                    + "exit code. The command gets the lock's name in AITTA_LOCK_NAME, and in AITTA_LOCK_TOKEN a "
                    + "fencing token that is higher than that of every earlier holder.",
            "If the lock is lost, the command and its descendants get SIGTERM, and after a tenth of the lease "
                    + "SIGKILL, before anyone else can acquire it. The exit code is then 4. SIGINT, SIGTERM and "
                    + "SIGHUP reach them as SIGTERM, and the lock is held until they have exited. If aitta itself "
                    + "is killed, or is stopped until its lease ends, a watchdog process sends them SIGKILL."
        },
        footer = {
            "  aitta lock migration -- ./migrate.sh",
            "  aitta lock nightly --no-wait -- ./report.sh     from cron on several machines",
            "  aitta lock deploy --lease 30s --wait 5m -- make deploy"
        })
final class LockCommand extends CliCommand {
    private static final List<String> SIGNALS = List.of("INT", "TERM", "HUP");

    @Parameters(index = "0", paramLabel = "NAME", description = "The key that stores the lock.")
    private String name;

    @Parameters(
            index = "1..*",
            arity = "1..*",
            paramLabel = "COMMAND",
            description = "The program and its arguments, after --.")
    private List<String> command;

    @Option(
            names = "--lease",
            paramLabel = "TIME",
            description = "How long a holder that has crashed blocks the others (default: 10s).")
    private Duration duration = Mutex.DEFAULT_LEASE;

    @Option(
            names = "--wait",
            paramLabel = "TIME",
            description = "Exit with 1 if the lock is not free within this time (default: no limit).")
    private @Nullable Duration wait;

    @Option(names = "--no-wait", description = "Exit with 1 if the lock is taken.")
    private boolean noWait;

    @Override
    public Integer call() throws InterruptedException {
        Lease lease = acquire();
        var signalled = new CompletableFuture<Void>();
        var handlers = new HashMap<String, Object>();
        SIGNALS.forEach(signal -> handlers.put(signal, Signals.register(signal, () -> signalled.complete(null))));
        try (var watchdog = new Watchdog()) {
            return supervise(lease, watchdog, signalled);
        } catch (IOException e) {
            throw new CommandException(
                    ExitStatus.OUTCOME_UNKNOWN,
                    "the command was stopped, because its watchdog process is gone: " + e.getMessage());
        } finally {
            handlers.forEach(Signals::unregister);
            release(lease);
        }
    }

    private Lease acquire() throws InterruptedException {
        if (noWait && wait != null) {
            throw CommandException.badInput("give either --wait or --no-wait, not both");
        }
        Mutex mutex = table().mutex(name).withHolder(command.get(0));
        try {
            mutex = mutex.withLease(duration);
        } catch (IllegalArgumentException e) {
            throw CommandException.badInput(e.getMessage());
        }
        Duration limit = noWait ? Duration.ZERO : wait;
        return limit == null
                ? mutex.acquire()
                : mutex.tryAcquire(limit)
                        .orElseThrow(() -> CommandException.notFound("the lock " + Text.quote(name) + " is taken"));
    }

    private Process start(Lease lease, Watchdog watchdog) {
        var process = new ProcessBuilder(command).inheritIO();
        watchdog.mark(process.environment());
        process.environment().put("AITTA_LOCK_NAME", name);
        process.environment().put("AITTA_LOCK_TOKEN", Long.toString(lease.token()));
        try {
            return process.start();
        } catch (IOException e) {
            throw CommandException.badInput(e.getMessage());
        }
    }

    private int supervise(Lease lease, Watchdog watchdog, CompletableFuture<Void> signalled)
            throws InterruptedException, IOException {
        watchdog.killAfter(lease.remaining().plus(tenth()), List.of());
        Process process = start(lease, watchdog);
        List<ProcessHandle> tree = List.of(process.toHandle());
        try {
            awaitWhileHeld(CompletableFuture.anyOf(process.onExit(), signalled), lease, watchdog, tree);
            if (lease.isHeld() && !signalled.isDone()) {
                // The command may have started a daemon on purpose.
                watchdog.dismiss();
                return process.waitFor();
            }
            // List the descendants before any signal is sent, because the children of a process that has exited cannot
            // be
            // found.
            tree = withDescendants(process.toHandle()).toList();
            tree.forEach(ProcessHandle::destroy);
            var exited = CompletableFuture.allOf(
                    tree.stream().map(ProcessHandle::onExit).toArray(CompletableFuture<?>[]::new));
            awaitWhileHeld(exited, lease, watchdog, tree);
            if (lease.isHeld()) {
                watchdog.killAfter(tenth(), List.of());
                return process.waitFor();
            }
            exited.completeOnTimeout(null, tenth().toMillis(), TimeUnit.MILLISECONDS)
                    .join();
        } finally {
            tree.stream().flatMap(LockCommand::withDescendants).toList().forEach(ProcessHandle::destroyForcibly);
        }
        process.waitFor();
        throw new CommandException(
                ExitStatus.OUTCOME_UNKNOWN, "the lock " + Text.quote(name) + " was lost, so the command was stopped");
    }

    /** Waits for an event or for the loss of the lock, and meanwhile tells the watchdog how long the processes may run. */
    private void awaitWhileHeld(
            CompletableFuture<?> event, Lease lease, Watchdog watchdog, List<ProcessHandle> processes)
            throws InterruptedException, IOException {
        var either = CompletableFuture.anyOf(event, lease.lost().toCompletableFuture());
        while (!either.isDone() && lease.isHeld()) {
            watchdog.killAfter(lease.remaining().plus(tenth()), processes);
            try {
                either.get(tenth().toMillis(), TimeUnit.MILLISECONDS);
            } catch (TimeoutException stillRunning) {
                // The lease may have been renewed meanwhile.
            } catch (ExecutionException e) {
                throw new IllegalStateException("neither an exit nor a loss can fail", e);
            }
        }
    }

    /** Half of the time between the loss of the lock and the earliest grant to another client. */
    private Duration tenth() {
        return duration.dividedBy(10);
    }

    private static Stream<ProcessHandle> withDescendants(ProcessHandle process) {
        return process.isAlive() ? Stream.concat(Stream.of(process), process.descendants()) : Stream.empty();
    }

    private void release(Lease lease) {
        try {
            lease.close();
        } catch (AittaException e) {
            warn("the lock was not released, and is free when its lease ends", e);
        }
    }
}
