package io.aitta.redis.commands.scripts;

import com.google.common.base.Ascii;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.common.Invariant;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.NeedsEvaluator;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.Script;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.Arguments;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.lua.Limits;
import io.aitta.redis.lua.LuaFunction;
import io.aitta.redis.lua.LuaStack;
import io.aitta.redis.lua.LuaStack.Type;
import io.aitta.redis.lua.Sandbox;
import java.util.ArrayDeque;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/** A {@link Sandbox} with the {@code redis} library. Engines are pooled, because they keep their scripts compiled. */
final class ScriptEngine {
    /**
     * The maximum number of engines in the pool. More scripts than this run at the same time only if they are slow, and
     * then creating an engine costs comparatively little.
     */
    private static final int MAX_IDLE = Math.max(8, Runtime.getRuntime().availableProcessors());

    @GuardedBy("IDLE")
    private static final ArrayDeque<ScriptEngine> IDLE = new ArrayDeque<>();

    private final Sandbox sandbox = new Sandbox(Map.of(
            "redis.call", stack -> command(stack, true),
            "redis.pcall", stack -> command(stack, false),
            "redis.acl_check_cmd", this::checkPermission,
            "redis.setresp", this::setProtocol,
            "redis.error_reply", stack -> simpleReply(stack, true),
            "redis.status_reply", stack -> simpleReply(stack, false),
            "redis.sha1hex", ScriptEngine::sha,
            // These functions do nothing: clients may not write to the node's log, and all effects are always
            // replicated.
            "redis.log", stack -> 0,
            "redis.set_repl", stack -> 0,
            "redis.replicate_commands", stack -> stack.push(true)));

    private @Nullable ScriptCall call;
    private @Nullable KeySpace keys;

    @SuppressWarnings("NullAway.Init") // Set by run(), before a script starts.
    private LuaReplies replies;

    /**
     * Set when the running script must run again, because a command needs a row that is not in memory, or needs the
     * evaluator; otherwise null. The script gets an ordinary Lua error instead of being aborted, because an aborted sandbox cannot be
     * reused, and a new sandbox costs more than the second run. Whatever the script then does is discarded, and this exception is thrown when it ends.
     */
    private @Nullable RuntimeException rerun;

    /**
     * Runs a script. An error in the script becomes the reply, and the script's earlier writes remain, as in Redis. An
     * exception from this method aborts the whole operation.
     */
    static RedisReply run(ScriptCall call, KeySpace keys) {
        LongSupplier limitNanos = keys.beginScript();
        var engine = Objects.requireNonNullElseGet(takeIdle(), ScriptEngine::new);
        engine.call = call;
        engine.keys = keys;
        engine.replies = new LuaReplies(keys, call.maxBytes());
        engine.sandbox.allowRequestsOf(call.maxBytes());
        engine.sandbox.chargeHeapTo(keys::hold);
        engine.sandbox.setExpendable(keys.isTrial());
        engine.sandbox.seedRandom(keys.random().nextLong());
        try {
            return engine.runUnlessRerun(limitNanos);
        } catch (Limits.TimedOut timedOut) {
            throw keys.timeLimitExceeded();
        } finally {
            keys.countScriptTime(engine.sandbox.elapsedNanos());
            engine.release();
        }
    }

    private RedisReply runUnlessRerun(LongSupplier limitNanos) {
        RedisReply reply;
        try {
            reply = sandbox.run(limitNanos, this::evaluate);
        } catch (RuntimeException aborted) {
            throw rerun == null || aborted instanceof Invariant.Broken ? aborted : rerun;
        }
        if (rerun != null) {
            throw rerun;
        }
        return reply;
    }

    static void compile(Script script, long limitNanos) {
        var engine = Objects.requireNonNullElseGet(takeIdle(), ScriptEngine::new);
        try {
            engine.sandbox.run(limitNanos, stack -> engine.load(script, stack)).ifPresent(error -> {
                throw new RedisException(error);
            });
        } catch (Limits.Exceeded exceeded) {
            throw new RedisException(ErrorReason.REQUEST_TOO_LARGE, "ERR " + exceeded.getMessage());
        } finally {
            engine.release();
        }
    }

    private static @Nullable ScriptEngine takeIdle() {
        synchronized (IDLE) {
            return IDLE.poll();
        }
    }

    private static boolean offerIdle(ScriptEngine engine) {
        synchronized (IDLE) {
            return IDLE.size() < MAX_IDLE && IDLE.offerFirst(engine);
        }
    }

    private ScriptCall call() {
        return Objects.requireNonNull(call, "no script is running");
    }

    private KeySpace keys() {
        return Objects.requireNonNull(keys, "no script is running");
    }

    private void release() {
        call = null;
        keys = null;
        rerun = null;
        sandbox.setExpendable(false);
        if (!sandbox.isReusable() || !offerIdle(this)) {
            sandbox.close();
        }
    }

    /**
     * Pushes the compiled script onto the stack. Returns the error message if the script does not compile; otherwise
     * empty.
     */
    private Optional<String> load(Script script, LuaStack stack) {
        return sandbox.load(script.getSha(), () -> Scripts.codeOf(script))
                ? Optional.empty()
                : Optional.of("ERR Error compiling script (new function): " + stack.string(-1));
    }

    private RedisReply evaluate(LuaStack stack) {
        var script = call().script();
        var error = load(script, stack);
        if (error.isPresent()) {
            return LuaReplies.error(error.get());
        }
        LuaReplies.pushStrings(stack, call().declaredKeys());
        sandbox.setGlobal("KEYS");
        LuaReplies.pushStrings(stack, call().arguments());
        sandbox.setGlobal("ARGV");
        if (sandbox.call()) {
            return replies.pop(stack);
        }
        String message = switch (stack.type(-1)) {
            case STRING, NUMBER -> "ERR " + stack.string(-1);
            case TABLE -> stack.get("err") == Type.STRING ? stack.string(-1) : "ERR unknown error";
            default -> "ERR " + stack.type(-1);
        };
        return LuaReplies.error(
                message + " script: " + script.getSha() + ", on @user_script:" + sandbox.errorLine() + ".");
    }

    private int command(LuaStack stack, boolean raisesErrors) {
        if (rerun != null) {
            // The script has caught that error and calls another command, so abort it.
            throw rerun;
        }
        RedisReply reply;
        try {
            var command = commandOn(stack);
            var definition = call().find(command);
            reply = call().execute(
                            definition == null ? command : definition.inProtocol(command, replies.isResp3()),
                            keys(),
                            stack::checkLimits);
        } catch (RowReader.NotCached | NeedsEvaluator mustRerun) {
            rerun = mustRerun;
            stack.resize(0);
            return raise(stack, mustRerun.getMessage());
        } catch (RedisException rejected) {
            reply = Replies.errorUnlessLimit(rejected);
        }
        sandbox.extendTime(keys().earnScriptTime());
        stack.resize(0);
        replies.push(stack, reply);
        return raisesErrors && reply.getKind() == RedisReply.Kind.ERROR ? LuaFunction.RAISE : 1;
    }

    private RedisCommand commandOn(LuaStack stack) {
        int count = stack.size();
        if (count == 0) {
            throw new RedisException("ERR Please specify at least one argument for this redis lib call");
        }
        var command = RedisCommand.newBuilder();
        long bytes = 0;
        for (int i = 1; i <= count; i++) {
            var argument = switch (stack.type(i)) {
                case STRING -> UnsafeByteOperations.unsafeWrap(i > 1 ? stack.bytes(i) : lowerCase(stack.bytes(i)));
                case NUMBER -> LuaReplies.format(stack.number(i));
                default -> throw new RedisException("ERR Lua redis lib command arguments must be strings or integers");
            };
            bytes += argument.size();
            if (bytes > call().maxBytes()) {
                throw new Limits.Exceeded("the limit of " + call().maxBytes() + " bytes for a command");
            }
            // All arguments may be the same Lua string.
            stack.reserveHeap(bytes);
            command.addArguments(argument);
        }
        return command.build();
    }

    /** Changes the ASCII letters in place. */
    private static byte[] lowerCase(byte[] name) {
        for (int i = 0; i < name.length; i++) {
            name[i] = (byte) Ascii.toLowerCase((char) name[i]);
        }
        return name;
    }

    private int checkPermission(LuaStack stack) {
        var name = ByteString.copyFromUtf8(Ascii.toLowerCase(stack.string(1)));
        var command = call().find(RedisCommand.newBuilder().addArguments(name).build());
        if (command == null) {
            return raise(stack, "Invalid command passed to redis.acl_check_cmd()");
        }
        try {
            var arguments = new Arguments(command.name(), commandOn(stack).getArgumentsList());
            if (!arguments.hasArity(command.arity())) {
                return raise(stack, "Wrong number of args for redis.acl_check_cmd()");
            }
            call().requirePermitted(command.name(), !command.isRead(), command.keys(), arguments);
            return stack.push(true);
        } catch (RedisException denied) {
            return stack.push(false);
        }
    }

    private int setProtocol(LuaStack stack) {
        double version = stack.number(1);
        if (version != 2 && version != 3) {
            return raise(stack, "RESP version must be 2 or 3.");
        }
        replies.useResp3(version == 3);
        return 0;
    }

    private static int simpleReply(LuaStack stack, boolean isError) {
        if (stack.size() != 1 || stack.type(1) != Type.STRING) {
            stack.push("ERR wrong number or type of arguments");
            return stack.wrap("err");
        }
        if (isError) {
            String text = stack.string(1).replaceFirst("^-", "");
            stack.push(text.contains(" ") ? text : "ERR " + text);
        }
        return stack.wrap(isError ? "err" : "ok");
    }

    private static int sha(LuaStack stack) {
        return stack.size() != 1
                ? raise(stack, "wrong number of arguments")
                : stack.push(Scripts.sha(UnsafeByteOperations.unsafeWrap(stack.bytes(1))));
    }

    private static int raise(LuaStack stack, @Nullable String message) {
        stack.push("ERR " + message);
        stack.wrap("err");
        return LuaFunction.RAISE;
    }
}
