package io.aitta.redis.commands.scripts;

import com.google.protobuf.ByteString;
import com.google.protobuf.TextFormat;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.common.keys.KeyPrefixes;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.NeedsEvaluator;
import io.aitta.kv.space.UsedKeys;
import io.aitta.proto.record.v1.KeyGrants;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.Script;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.Arguments;
import io.aitta.redis.commands.DataCommand;
import io.aitta.redis.commands.Invocation;
import io.aitta.redis.commands.KeyScan;
import io.aitta.redis.commands.Keys;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Registry;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.commands.collections.SortCommand;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** One call of a script: its keys and arguments, and the rules for the commands that it sends. */
public final class ScriptCall {
    /**
     * Commands that exist, but that a script may not call. They get the error "not allowed from script" instead of
     * "unknown command".
     */
    private static final Set<String> NOT_ALLOWED = Set.of(
            "auth",
            "client",
            "cluster",
            "command",
            "config",
            "dbsize",
            "discard",
            "eval",
            "eval_ro",
            "evalsha",
            "evalsha_ro",
            "exec",
            "flushall",
            "flushdb",
            "hello",
            "info",
            "monitor",
            "multi",
            "psubscribe",
            "quit",
            "randomkey",
            "reset",
            "script",
            "select",
            "subscribe",
            "unwatch",
            "watch");

    private static final int FIRST_KEY = 3;

    private final Registry commands;
    private final Invocation call;
    private final int keyCount;
    private final boolean isReadOnly;

    /**
     * The declared keys if the caller uses CLIENT TRACKING; otherwise null. Only changes of these keys invalidate a
     * reply that the caller has cached.
     */
    private @Nullable Set<ByteString> tracked;
    /** The first key that the script has used and that is not in {@link #tracked}; null if there is none. */
    private @Nullable ByteString untracked;
    /**
     * Whether the script has called a write command. Clients do not cache the reply of such a script, so it may use
     * undeclared keys.
     */
    private boolean hasWritten;

    /** The slots by which the call was routed; null if it declares no key. */
    private @Nullable SlotRange declaredSlots;

    /**
     * Registers EVALSHA and EVALSHA_RO. The node that receives EVAL turns it into EVALSHA, and attaches the script.
     * Both commands are registered as writes, although a call may first be attempted as a read. They count as SHRINK,
     * because the check for a full disk is made for each command that the script calls.
     */
    public static void register(Registry registry) {
        var access = DataCommand.Access.SHRINK;
        registry.add("evalsha", -3, access, Keys.counted(2), call -> new ScriptCall(registry, call, false)::run);
        registry.add("evalsha_ro", -3, access, Keys.counted(2), call -> new ScriptCall(registry, call, true)::run);
    }

    private ScriptCall(Registry commands, Invocation call, boolean isReadOnlyCommand) {
        this.commands = commands;
        this.call = call;
        long count = call.integer(2);
        if (count < 0 || count > call.size() - FIRST_KEY) {
            throw new RedisException(
                    "ERR Number of keys can't be " + (count < 0 ? "negative" : "greater than number of args"));
        } else if (script().getCode().isEmpty()) {
            throw Scripts.notFound();
        } else if (isReadOnlyCommand && script().getWrites()) {
            throw new RedisException("ERR Can not execute a script with write flag using *_ro command.");
        }
        keyCount = (int) count;
        isReadOnly = isReadOnlyCommand || hasNoWritesFlag(script());
    }

    /** Whether a command calls a script that can neither write nor publish. */
    public static boolean isReadOnly(DataCommand definition, RedisCommand command) {
        return command.hasScript() && (definition.name().equals("evalsha_ro") || hasNoWritesFlag(command.getScript()));
    }

    private static boolean hasNoWritesFlag(Script script) {
        return script.hasWrites() && !script.getWrites();
    }

    private RedisReply run(KeySpace keys) {
        hasWritten = false;
        declaredSlots = null;
        for (var key : declaredKeys()) {
            var slot = SlotRange.ofKey(key.toByteArray());
            declaredSlots = declaredSlots == null ? slot : declaredSlots.span(slot);
        }
        untracked = null;
        tracked = script().getCallerTracksKeys() ? Set.copyOf(declaredKeys()) : null;
        var reply = ScriptEngine.run(this, keys);
        if (untracked != null && !hasWritten) {
            throw RedisException.limit("the script has read the key '" + TextFormat.escapeBytes(untracked)
                    + "', which it does not declare, so CLIENT TRACKING could not invalidate its reply; "
                    + "declare the key, or use a connection without tracking");
        }
        return reply;
    }

    /** See {@link KeySpace#maxBytes}. */
    int maxBytes() {
        return call.maxBytes();
    }

    Script script() {
        return call.script();
    }

    List<ByteString> declaredKeys() {
        return call.from(FIRST_KEY).subList(0, keyCount);
    }

    List<ByteString> arguments() {
        return call.from(FIRST_KEY + keyCount);
    }

    /** See {@link Registry#find}. */
    @Nullable
    DataCommand find(RedisCommand command) {
        return commands.find(command);
    }

    /** Tells a script which keys its caller may read and write. The primary cannot look that up: only the caller's node has the token. */
    public static Script.Builder withGrants(Script script, KeyPrefixes readable, KeyPrefixes writable) {
        var granted = script.toBuilder().setCallerMayWrite(!writable.isEmpty());
        if (!readable.isAll() || !(writable.isAll() || writable.isEmpty())) {
            granted.setCallerKeys(
                    KeyGrants.newBuilder().addAllReadable(readable.list()).addAllWritable(writable.list()));
        }
        return granted;
    }

    /** @throws RedisException if the caller may not send this command, which must have a valid number of arguments */
    void requirePermitted(String name, boolean writes, Keys keys, Arguments arguments) {
        if (writes && !script().getCallerMayWrite()) {
            throw denied(true, ByteString.EMPTY, name);
        }
        if (script().hasCallerKeys()) {
            var grants = script().getCallerKeys();
            KeyAccess.require(name, writes, keys, arguments, (isWrite, key) -> {
                for (var prefix : isWrite ? grants.getWritableList() : grants.getReadableList()) {
                    if (key.startsWith(prefix)) {
                        return;
                    }
                }
                throw denied(isWrite, key, name);
            });
        }
    }

    private RedisException denied(boolean writes, ByteString key, String command) {
        return new RedisException("NOPERM the user lacks the grant '"
                + KeyPrefixes.grantFor(
                        writes ? "read-write" : "read-only", call.table().getName(), key)
                + "', so the script cannot run '" + command + "'");
    }

    /** @throws RedisException if the script may not send this command */
    RedisReply execute(RedisCommand command, KeySpace keys, Runnable checkLimits) {
        String name = command.getArguments(0).toStringUtf8();
        if (name.equals("select")) {
            return select(requireArity(new Arguments(name, command.getArgumentsList()), 2));
        } else if (NOT_ALLOWED.contains(name)) {
            throw new RedisException("ERR This Redis command is not allowed from script");
        }
        var arguments = new Arguments(name, command.getArgumentsList());
        if (name.equals("keys") || name.equals("scan")) {
            requirePermitted(name, false, Keys.TABLE, requireArity(arguments, name.equals("keys") ? 2 : -2));
            keys.undeclared().add(SlotRange.ALL, ByteString.EMPTY);
            var scan = new KeyScan(keys, checkLimits, maxBytes());
            return name.equals("keys") ? scan.all(arguments) : scan.page(arguments);
        }
        var definition = find(command);
        if (definition == null) {
            return executePortCommand(name, arguments);
        }
        requireArity(arguments, definition.arity());
        if (isReadOnly && !definition.isRead()) {
            throw new RedisException("ERR Write commands are not allowed from read-only scripts.");
        }
        requirePermitted(name, !definition.isRead(), definition.keys(), arguments);
        if (!definition.isRead() && keys.isReadOnly()) {
            throw new NeedsEvaluator(true);
        }
        if (definition.access() == DataCommand.Access.GROW) {
            keys.requireDiskSpace();
        }
        hasWritten |= !definition.isRead();
        if (tracked != null && untracked == null) {
            untracked = definition.keysOf(command).stream()
                    .filter(key -> !tracked.contains(key))
                    .findFirst()
                    .orElse(null);
        }
        noteUndeclared(definition, arguments, keys.undeclared());
        return keys.rows().reusingMemory(() -> definition.runNested(command, call.table(), keys));
    }

    /**
     * Accepts only the table in which the script runs. Any other table aborts the script, because a script that caught the
     * error would continue in the wrong database.
     */
    private RedisReply select(Arguments arguments) {
        String table = call.table().getName();
        if (!arguments.text(1).equals(table)
                && !(call.table().getIsDefault() && arguments.text(1).equals("0"))) {
            throw RedisException.limit("a script can SELECT only the database in which it runs, because each database"
                    + " is a separate table; send SELECT before the script");
        }
        return Replies.OK;
    }

    private void noteUndeclared(DataCommand definition, Arguments arguments, UsedKeys undeclared) {
        if (definition.name().startsWith("sort") && SortCommand.readsOtherSlots(arguments)) {
            undeclared.add(SlotRange.ALL, ByteString.EMPTY);
        }
        for (int position : definition.keys().positions(arguments)) {
            var key = arguments.bytes(position);
            int slot = KeyHash.slotOf(key.toByteArray());
            if (declaredSlots == null || !declaredSlots.contains(slot)) {
                undeclared.add(SlotRange.of(slot), key);
            }
        }
    }

    /** Runs ECHO, PING or WAIT. They are not data commands: outside of scripts, the Redis port serves them itself. */
    private static RedisReply executePortCommand(String name, Arguments arguments) {
        return switch (name) {
            case "echo" -> Replies.bulk(requireArity(arguments, 2).bytes(1));
            case "ping" ->
                arguments.size() == 1
                        ? Replies.status("PONG")
                        : Replies.bulk(requireArity(arguments, 2).bytes(1));
            case "wait" -> Replies.integer(0);
            default -> throw new RedisException("ERR Unknown Redis command called from script");
        };
    }

    private static Arguments requireArity(Arguments arguments, int arity) {
        if (!arguments.hasArity(arity)) {
            throw new RedisException("ERR Wrong number of args calling Redis command from script");
        }
        return arguments;
    }
}
