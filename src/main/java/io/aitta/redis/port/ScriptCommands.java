package io.aitta.redis.port;

import static java.util.Objects.requireNonNull;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.platform.security.Role;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.scripts.ScriptCall;
import io.aitta.redis.port.push.Tracker;
import io.aitta.redis.port.resp.Errors;
import io.aitta.redis.scripts.ScriptRegistry;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import org.jspecify.annotations.Nullable;

/**
 * EVAL, its variants, and SCRIPT. These commands look up or store scripts in the {@link ScriptRegistry} before they
 * start or are queued, and the connection's later commands wait meanwhile. So a script keeps its place in a pipeline or
 * transaction.
 */
public final class ScriptCommands {
    private static final int MAX_SHAS = 1_000;

    private static final List<String> HELP = List.of(
            "SCRIPT <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
            "EXISTS <sha1> [<sha1> ...]",
            "    Tell whether the cluster has these scripts for this token.",
            "FLUSH [ASYNC|SYNC]",
            "    Remove the scripts of this token.",
            "KILL",
            "    Does nothing: a script is aborted at its time limit.",
            "LOAD <script>",
            "    Store a script without running it.");

    private ScriptCommands() {}

    /**
     * Starts the lookup or storing of scripts that a request must wait for.
     *
     * @return completes with the handler that plans the command; null if the request is not a script command, or will
     *     be rejected for its arity, permissions or quota
     */
    static @Nullable CompletableFuture<Command.Handler> prepare(Request request) {
        String name = request.command.name();
        if (!request.command.usesScripts() || !request.command.takes(request.size())) {
            return null;
        }
        try {
            request.services.permissions().admit(request);
            request.services.permissions().takeQuota(request);
        } catch (RedisException rejected) {
            request.rejection = rejected;
            return null;
        }
        try {
            if (name.equals("script")) {
                return script(request).thenApply(reply -> planned -> reply);
            }
            return scriptsOf(request).resolve(name, request.from(1)).thenApply(command -> {
                request.script = command.getScript();
                return planned -> evaluate(planned, command);
            });
        } catch (RuntimeException rejected) {
            return CompletableFuture.failedFuture(rejected);
        }
    }

    public static Plan plan(Request request) {
        try {
            return requireNonNull(request.prepared).join().plan(request);
        } catch (CompletionException failure) {
            throw Errors.of(failure);
        }
    }

    private static Plan evaluate(Request request, RedisCommand command) {
        var tracker = request.client.tracker();
        var script = ScriptCall.withGrants(
                        command.getScript(),
                        request.readableKeys(),
                        request.client.keys(Role.READ_WRITE, request.client.table))
                .setCallerTracksKeys(tracker != null && tracker.mode != Tracker.Mode.BCAST && tracker.tracksNextRead());
        return new CommandPlanner(request, command.toBuilder().setScript(script).build()).plan();
    }

    private static ScriptRegistry.Owner scriptsOf(Request request) {
        return request.services
                .scripts()
                .of(request.client.authenticatedCaller().name());
    }

    private static CompletableFuture<Reply> script(Request request) {
        var scripts = scriptsOf(request);
        return switch (request.word(1)) {
            case "LOAD" -> scripts.load(arguments(request, 1, 1).get(0)).thenApply(Reply::bulk);
            case "EXISTS" -> {
                if (request.size() - 2 > MAX_SHAS) {
                    throw RedisException.limit("'script|exists' takes at most " + MAX_SHAS + " scripts");
                }
                yield scripts.exist(arguments(request, 1, MAX_SHAS))
                        .thenApply(flags -> Reply.array(Lists.transform(flags, Reply::value)));
            }
            case "FLUSH" -> {
                if (!arguments(request, 0, 1).isEmpty() && !request.word(2).matches("A?SYNC")) {
                    throw new RedisException("ERR SCRIPT FLUSH only support SYNC|ASYNC option");
                } else if (request.client.isInTransaction()) {
                    throw RedisException.limit("'script|flush' is not possible within a transaction");
                }
                yield scripts.flush().thenApply(done -> Reply.OK);
            }
            case "KILL" -> throw new RedisException("NOTBUSY No scripts in execution right now.");
            case "HELP" -> CompletableFuture.completedFuture(Reply.array(Lists.transform(HELP, Reply::status)));
            default -> throw request.unknownSubcommand();
        };
    }

    private static List<ByteString> arguments(Request request, int min, int max) {
        var arguments = request.from(2);
        if (arguments.size() < min || arguments.size() > max) {
            throw request.wrongSubcommandArity();
        }
        return arguments;
    }
}
