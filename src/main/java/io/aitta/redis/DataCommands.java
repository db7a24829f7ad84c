package io.aitta.redis;

import static io.aitta.redis.commands.DataCommand.Access.GROW;
import static io.aitta.redis.commands.DataCommand.Access.READ;

import com.google.protobuf.ByteString;
import io.aitta.common.Exceptions;
import io.aitta.common.Feature;
import io.aitta.common.SlotRange;
import io.aitta.kv.Blocking;
import io.aitta.kv.CommandTable;
import io.aitta.kv.KeySlots;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.MeteredRows;
import io.aitta.kv.space.Rejected;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.RedisRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.Arguments;
import io.aitta.redis.commands.DataCommand;
import io.aitta.redis.commands.DumpCommands;
import io.aitta.redis.commands.FollowCommand;
import io.aitta.redis.commands.KeyCommands;
import io.aitta.redis.commands.KeyScan;
import io.aitta.redis.commands.Keys;
import io.aitta.redis.commands.Publications;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Registry;
import io.aitta.redis.commands.ReplayCommand;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.commands.ReplyPacker;
import io.aitta.redis.commands.collections.ArrayCommands;
import io.aitta.redis.commands.collections.ElementScan;
import io.aitta.redis.commands.collections.FieldExpiryCommands;
import io.aitta.redis.commands.collections.GeoCommands;
import io.aitta.redis.commands.collections.HashCommands;
import io.aitta.redis.commands.collections.ListCommands;
import io.aitta.redis.commands.collections.RandomCommands;
import io.aitta.redis.commands.collections.SetCommands;
import io.aitta.redis.commands.collections.SortCommand;
import io.aitta.redis.commands.collections.SortedSetAlgebra;
import io.aitta.redis.commands.collections.SortedSetCommands;
import io.aitta.redis.commands.collections.SortedSetRanges;
import io.aitta.redis.commands.json.JsonArrays;
import io.aitta.redis.commands.json.JsonReads;
import io.aitta.redis.commands.json.JsonScalars;
import io.aitta.redis.commands.json.JsonWrites;
import io.aitta.redis.commands.scripts.ScriptCall;
import io.aitta.redis.commands.scripts.Scripts;
import io.aitta.redis.commands.streams.StreamCommands;
import io.aitta.redis.commands.strings.BitCommands;
import io.aitta.redis.commands.strings.HyperLogLogCommands;
import io.aitta.redis.commands.strings.StringCommands;
import io.aitta.redis.lua.Limits;
import io.aitta.redis.search.schema.IndexCommands;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** Collects the Redis commands on keys, and runs them. Thread-safe. */
public final class DataCommands {
    /** The commands as the store sees them. */
    public static final CommandTable TABLE = new StoreCommands();

    private static final Map<ByteString, DataCommand> COMMANDS = new HashMap<>();
    private static final Registry REGISTRY = new Registry(COMMANDS, Feature.BASE);

    /** The commands whose replies or effects can show the time in microseconds. */
    private static final Set<String> READING_TIME = Set.of("time", "evalsha", "evalsha_ro");

    static {
        ScriptCall.register(REGISTRY);
        StreamCommands.register(REGISTRY);
        DumpCommands.register(REGISTRY);
        ReplayCommand.register(REGISTRY);
        FollowCommand.register(REGISTRY);
        IndexCommands.register(REGISTRY);
        KeyCommands.register(REGISTRY);
        KeyScan.register(REGISTRY);
        REGISTRY.add("time", 1, READ, Keys.NONE, call -> keys -> Replies.time(keys.readTime()));
        Publications.register(REGISTRY);
        StringCommands.register(REGISTRY);
        BitCommands.register(REGISTRY);
        HyperLogLogCommands.register(REGISTRY);
        ListCommands.register(REGISTRY);
        SetCommands.register(REGISTRY);
        SortedSetCommands.register(REGISTRY);
        SortedSetRanges.register(REGISTRY);
        SortedSetAlgebra.register(REGISTRY);
        GeoCommands.register(REGISTRY);
        ElementScan.register(REGISTRY);
        RandomCommands.register(REGISTRY);
        SortCommand.register(REGISTRY);
        HashCommands.register(REGISTRY);
        FieldExpiryCommands.register(REGISTRY);
        ArrayCommands.register(REGISTRY);
        JsonReads.register(REGISTRY);
        JsonWrites.register(REGISTRY);
        JsonScalars.register(REGISTRY);
        JsonArrays.register(REGISTRY);
    }

    private DataCommands() {}

    public static Collection<DataCommand> all() {
        return Collections.unmodifiableCollection(COMMANDS.values());
    }

    /** @param name the lower-case name of a command, which must exist */
    public static DataCommand named(String name) {
        return Objects.requireNonNull(COMMANDS.get(ByteString.copyFromUtf8(name)), name);
    }

    /** @param name a command's name, in lower case */
    public static Optional<DataCommand> find(String name) {
        return Optional.ofNullable(COMMANDS.get(ByteString.copyFromUtf8(name)));
    }

    /**
     * Looks up a command by the first argument, which must be in lower case. Returns null if there is no such command.
     */
    public static @Nullable DataCommand find(RedisCommand command) {
        return REGISTRY.find(command);
    }

    /** Like {@link #find(RedisCommand)}, for a command that must exist. */
    public static DataCommand definitionOf(RedisCommand command) {
        return Objects.requireNonNull(find(command), "the command does not exist");
    }

    /** The keys among a command's arguments. The command must exist. */
    public static List<ByteString> keysOf(RedisCommand command) {
        return definitionOf(command).keysOf(command);
    }

    /**
     * Whether a command may use keys in any slot without naming them, as FLUSHDB and SORT with patterns do. Scripts do
     * not count, because most of them use only their declared keys. The command must exist.
     */
    public static boolean usesAnySlot(RedisCommand command) {
        var definition = definitionOf(command);
        return definition.keys() == Keys.TABLE
                || definition.name().equals("replay")
                        && ReplayCommand.isAcrossPartitions(
                                new Arguments(definition.name(), command.getArgumentsList()))
                || definition.name().startsWith("sort")
                        && SortCommand.readsOtherSlots(new Arguments(definition.name(), command.getArgumentsList()));
    }

    /**
     * What a command waits for; empty if it does not block. The command must exist, and its arguments must be valid.
     */
    public static Optional<Blocking> blocking(RedisCommand command) {
        var definition = definitionOf(command);
        return definition.blocking(new Arguments(definition.name(), command.getArgumentsList()));
    }

    /** Whether all commands of a request exist, and the request is either a transaction or has exactly one command. */
    public static boolean isComplete(RedisRequest request) {
        for (int i = 0; i < request.getCommandsCount(); i++) {
            if (find(request.getCommands(i)) == null) {
                return false;
            }
        }
        return request.getTransaction() || request.getCommandsCount() == 1;
    }

    /** Gives a request the seed of its random choices. The node that receives the request draws the seed, once. */
    public static RedisRequest.Builder withSeed(RedisRequest.Builder request, long seed) {
        return request.setSeed((int) seed).setSeedHigh((int) (seed >>> Integer.SIZE));
    }

    /** See {@link #withSeed}; 0 if the request has no seed. */
    public static long seedOf(RedisRequest request) {
        return (long) request.getSeedHigh() << Integer.SIZE | Integer.toUnsignedLong(request.getSeed());
    }

    /** Whether all commands of a complete request are reads. */
    public static boolean onlyReads(RedisRequest request) {
        return request.getCommandsList().stream()
                .allMatch(command -> definitionOf(command).isRead());
    }

    /** Whether a complete request has read-only scripts, and otherwise only reads. If it travels as a write, it may be repeated. */
    public static boolean readsByScript(RedisRequest request) {
        boolean hasScript = false;
        for (var command : request.getCommandsList()) {
            var definition = definitionOf(command);
            if (!definition.isRead() && !ScriptCall.isReadOnly(definition, command)) {
                return false;
            }
            hasScript |= command.hasScript();
        }
        return hasScript;
    }

    /** Whether a complete request is a script or a transaction that may turn out to be a read: see {@link io.aitta.kv.ReadAttempts}. */
    public static boolean mayBeRead(RedisRequest request) {
        if (!request.getTransaction() && !request.getCommands(0).hasScript()) {
            return false;
        }
        for (var watched : request.getWatchedList()) {
            if (watched.getVersion() == 0) {
                // Only the evaluator's RemovalHistory knows whether a key that was missing at WATCH has existed since.
                return false;
            }
        }
        for (var command : request.getCommandsList()) {
            var definition = definitionOf(command);
            if (!command.hasScript()
                    && (!definition.isRead() || definition.name().equals("time"))) {
                return false;
            }
        }
        return true;
    }

    /**
     * Whether the caller's read level applies to a complete request. Otherwise the request must see the newest state: WATCH
     * compares with that state, and a script that may write decides by what it reads.
     */
    public static boolean mayBeStale(RedisRequest request) {
        if (request.getWatchedCount() > 0) {
            return false;
        }
        for (var command : request.getCommandsList()) {
            var definition = definitionOf(command);
            if (!definition.isRead() && !ScriptCall.isReadOnly(definition, command)) {
                return false;
            }
        }
        return true;
    }

    /** Like {@link KeySlots#of}, for a request with commands, some of which use keys that they do not name. */
    public static SlotRange slotsOf(List<ByteString> keys, List<RedisCommand> commands) {
        for (var command : commands) {
            if (usesAnySlot(command)) {
                return SlotRange.ALL;
            }
        }
        return KeySlots.of(keys);
    }

    /** Whether a request can make the data larger. */
    public static boolean adds(RedisRequest request) {
        return isComplete(request)
                && request.getCommandsList().stream()
                        .anyMatch(command -> definitionOf(command).access() == GROW);
    }

    /**
     * Runs a {@linkplain #isComplete complete} request. An error of a command becomes that command's reply, and a
     * transaction continues after it. Only a {@linkplain RedisException#limit limit} aborts the request.
     *
     * @param packer receives the first elements of a large reply to a single command; null to keep all elements in the
     *     reply
     * @throws Rejected if the request exceeds a limit. The caller must then undo the request's writes
     */
    public static RedisReply run(RedisRequest request, KeySpace keys, @Nullable ReplyPacker packer) throws Rejected {
        if (seedOf(request) != 0) {
            keys.seedRandom(seedOf(request));
        }
        try {
            return runCommands(request, keys, packer);
        } catch (RedisException limit) {
            throw Rejected.limit(limit.reason(), limit.withoutCode());
        } catch (Limits.Exceeded exceeded) {
            throw new MeteredRows.LimitExceeded(ErrorReason.REQUEST_TOO_LARGE, Exceptions.messageOf(exceeded));
        }
    }

    private static RedisReply runCommands(RedisRequest request, KeySpace keys, @Nullable ReplyPacker packer)
            throws Rejected {
        int maxBytes = KeySpace.maxBytes(request.getTable());
        if (!request.getTransaction()) {
            var command = request.getCommands(0);
            var definition = definitionOf(command);
            if (mayReadTime(definition)) {
                keys.tick();
            }
            var reply = definition.run(command, request.getTable(), keys, packer);
            // Without a packer, the command runs on the primary, and its reply must fit into a log entry.
            if (packer == null && Replies.heapBytes(reply) > maxBytes) {
                throw Rejected.replyTooLarge(maxBytes);
            }
            return reply;
        }
        if (request.getCommandsList().stream().anyMatch(command -> mayReadTime(definitionOf(command)))) {
            keys.tick();
        }
        for (var watched : request.getWatchedList()) {
            if (keys.mayHaveChanged(watched)) {
                return Replies.NIL_ARRAY;
            }
        }
        var replies = Replies.array();
        long bytes = 0;
        for (var command : Scripts.commandsOf(request)) {
            var reply = definitionOf(command).runNested(command, request.getTable(), keys);
            replies.addElements(reply);
            long replyBytes = Replies.ELEMENT_BYTES + Replies.heapBytes(reply);
            bytes += replyBytes;
            if (bytes > maxBytes) {
                throw Rejected.resultsTooLarge(maxBytes);
            }
            keys.hold(replyBytes);
        }
        return replies.build();
    }

    private static boolean mayReadTime(DataCommand command) {
        return READING_TIME.contains(command.name());
    }
}
