package io.aitta.tools.cli.keys;

import com.google.protobuf.ByteString;
import io.aitta.kv.ByteText;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.ProgressMixin;
import io.aitta.tools.cli.text.Json;
import io.aitta.tools.transfer.ClusterClock;
import io.aitta.tools.transfer.redis.Comparison;
import io.aitta.tools.transfer.redis.LiveImport;
import io.aitta.tools.transfer.redis.RedisAddress;
import io.aitta.tools.transfer.redis.TransferFailure;
import java.io.IOException;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.CancellationException;
import java.util.concurrent.locks.LockSupport;
import java.util.function.IntFunction;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/** The comparison of a migration's two sides, which {@code export} and {@code import} share. */
final class VerifyMixin {
    /** The time that another process gets to apply a change, before a key that looked different is read again. */
    private static final Duration PAUSE = Duration.ofSeconds(1);

    /** Further keys that differ are only counted. */
    private static final int MAX_LISTED = 100;

    @Spec(Spec.Target.MIXEE)
    private CommandSpec spec;

    @Option(
            names = "--verify",
            description = "Only compare every key of Redis and of the table, also while a --follow runs. Exits with 1 "
                    + "if keys differ, and with 3 if keys changed too often to be compared.")
    private boolean verify;

    @Option(
            names = "--skip-verify",
            description = "With --finish: do not compare the keys, which shortens the downtime. Run --verify before.")
    private boolean skip;

    private int listed;
    private volatile boolean stopped;

    /** Aborts a comparison with a {@link CancellationException}. May be called from any thread. */
    void stop() {
        stopped = true;
    }

    boolean isRequested() {
        return verify;
    }

    boolean isSkipped() {
        return skip;
    }

    /** Rejects the combinations of options that make no sense. */
    void check(boolean isRedis, boolean finishes) {
        if (skip && !finishes) {
            throw CommandException.badInput("--skip-verify needs --finish");
        } else if (verify && !isRedis) {
            throw CommandException.badInput("--verify needs a redis:// or rediss:// URL, not a file");
        }
        for (String option : List.of("--follow", "--finish", "--resume", "--detach", "--repair")) {
            if (verify && spec.commandLine().getParseResult().hasMatchedOption(option)) {
                throw CommandException.badInput("--verify only compares; run it without " + option);
            }
        }
    }

    /**
     * Runs {@code --verify}, and returns the exit status.
     *
     * @param advice what to do if keys differ
     */
    int run(
            RedisAddress address,
            Databases databases,
            IntFunction<String> tables,
            ProgressMixin progress,
            String advice) {
        Comparison.Result found;
        try {
            found = compare(address, databases.get(), tables, progress);
        } catch (TransferFailure e) {
            throw CommandException.rejected(e.getMessage());
        } catch (IOException e) {
            throw CommandException.rejected(address + ": " + e.getMessage());
        }
        command().print(() -> found.describe() + "\n", () -> Json.of(new Report(found)));
        if (found.different() > 0) {
            command().warn("check that --follow is running with a lag of less than 5 s. If it is, " + advice);
        }
        if (found.changing() > 0) {
            command()
                    .warn(found.changing() + " keys were not compared, because they were written all the time; --finish"
                            + " compares them when the writers have stopped");
        }
        if (found.different() > 0) {
            return ExitStatus.NOT_FOUND;
        }
        return found.isEqual() ? ExitStatus.DONE : ExitStatus.REJECTED_OR_UNAVAILABLE;
    }

    /** Finds the databases of Redis that are to be compared. */
    interface Databases {
        Collection<Integer> get() throws IOException;
    }

    private record Report(long keys, long different, long changing) {
        Report(Comparison.Result found) {
            this(found.keys(), found.different(), found.changing());
        }
    }

    /** @param tables the name of the table for each database */
    Comparison.Result compare(
            RedisAddress address, Collection<Integer> databases, IntFunction<String> tables, ProgressMixin progress)
            throws IOException {
        var found = new Comparison.Result(0, 0, 0);
        for (int database : databases) {
            String name = tables.apply(database);
            // A comparison may run for hours, so a pause of the node must not end it.
            var table = command()
                    .client()
                    .table(name)
                    .withDeadline(command().timeoutOption().orElse(LiveImport.TIMEOUT));
            found = found.plus(Comparison.run(
                    table,
                    new ClusterClock(command().client()),
                    address,
                    database,
                    listener(name, found.keys(), progress)));
        }
        return found;
    }

    private Comparison.Listener listener(String table, long keysBefore, ProgressMixin progress) {
        return new Comparison.Listener() {
            @Override
            public void compared(long keys) {
                if (stopped) {
                    throw new CancellationException();
                }
                progress.update(0, 0, () -> String.format(Locale.ROOT, "%,d keys compared", keysBefore + keys));
            }

            @Override
            public void awaitFollower() {
                LockSupport.parkNanos(PAUSE.toNanos());
            }

            @Override
            public void differ(Map<ByteString, String> differences) {
                differences.forEach((key, how) -> list(table, key, how));
            }
        };
    }

    /** Prints a key that differs, unless many have been printed. */
    void list(String table, ByteString key, String how) {
        if (listed < MAX_LISTED) {
            listed++;
            command().warn("table '" + table + "': the key '" + ByteText.QUOTED.write(key) + "' " + how);
        }
    }

    private CliCommand command() {
        return (CliCommand) spec.userObject();
    }
}
