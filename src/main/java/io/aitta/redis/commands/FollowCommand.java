package io.aitta.redis.commands;

import com.google.protobuf.ByteString;
import io.aitta.kv.rows.LiveImportState;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.WrongPartition;
import io.aitta.proto.record.v1.Following;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.DataCommand.Action;
import java.util.List;

/**
 * FOLLOW, Aitta's own command, which reads and changes a partition's {@link LiveImportState}.
 *
 * <pre>
 *   START run position   1 if the partition now follows, with this position for source 0; 0 if it followed already
 *   STATUS               the run and the position of each source; nil if the partition does not follow
 *   SLOTS                the first and the last slot of the partition
 *   STOP [run]           1 if the partition followed (in this run), and is now an ordinary one; else 0
 * </pre>
 *
 * Each form may end with {@code KEY key}, which selects the partition of that key. A sharded table requires this.
 */
public final class FollowCommand {
    /**
     * The limit for the name of a run, which identifies an import. It is small because each replica keeps the name in
     * memory.
     */
    private static final int MAX_RUN_BYTES = 64;

    private FollowCommand() {}

    public static void register(Registry registry) {
        var keys = Keys.found(call -> hasKey(call) ? List.of(call.size() - 1) : List.of());
        registry.add("follow", -2, DataCommand.Access.ADMIN, keys, FollowCommand::prepare);
    }

    private static boolean hasKey(Arguments call) {
        return call.size() >= 4 && call.word(call.size() - 2).equals("KEY");
    }

    /**
     * Rejects a call that is part of a transaction or script, or that does not select a partition of a sharded table.
     *
     * @param hasKey whether the call has a key that selects a partition
     */
    static void requireAlone(Invocation call, boolean hasKey) {
        if (call.isNested()) {
            throw new RedisException("ERR " + call.word(0) + " can be part of no transaction or script");
        }
        if (call.table().getSharded() && !hasKey) {
            throw new RedisException(
                    "ERR " + call.word(0) + " needs a single-partition table, or a key that selects the partition");
        }
    }

    /**
     * Makes the operation wait while the table's coordinator has locked the whole partition, and may change the state. Any
     * read of a locked key does that.
     */
    static void awaitCoordinator(KeySpace keys, ByteString keyOfPartition) {
        keys.versionOf(keyOfPartition);
    }

    private static Action prepare(Invocation call) {
        boolean hasKey = hasKey(call);
        requireAlone(call, hasKey);
        var action = subcommand(call, call.size() - (hasKey ? 2 : 0));
        return keys -> {
            if (hasKey) {
                // If a split has moved the key, this check fails, and the command is redirected to the key's new
                // partition.
                WrongPartition.check(RowLayout.value(call.bytes(call.size() - 1)), keys.slots());
                awaitCoordinator(keys, call.bytes(call.size() - 1));
            }
            return action.run(keys);
        };
    }

    /** @param size the number of arguments, not counting a final {@code KEY key} */
    private static Action subcommand(Invocation call, int size) {
        return switch (call.word(1)) {
            case "START" -> start(require(call, size == 4));
            case "STOP" -> stop(require(call, size <= 3), size == 3);
            case "STATUS" -> {
                require(call, size == 2);
                yield keys -> keys.following().map(FollowCommand::status).orElse(Replies.NIL);
            }
            case "SLOTS" -> {
                require(call, size == 2);
                yield keys -> Replies.array(
                        Replies.integer(keys.slots().first()),
                        Replies.integer(keys.slots().last()));
            }
            default ->
                throw new RedisException(
                        "ERR unknown subcommand '" + call.text(1) + "'. Use START, STATUS, SLOTS or STOP.");
        };
    }

    private static Invocation require(Invocation call, boolean hasRightSize) {
        if (!hasRightSize) {
            throw call.wrongSubcommandArity();
        }
        return call;
    }

    private static RedisReply status(Following state) {
        var reply = Replies.array().addElements(Replies.bulk(state.getRun()));
        state.getPositionsList().forEach(position -> reply.addElements(Replies.integer(position)));
        return reply.build();
    }

    private static Action start(Invocation call) {
        if (call.bytes(2).isEmpty() || call.bytes(2).size() > MAX_RUN_BYTES) {
            throw new RedisException("ERR the name of a run has 1 to " + MAX_RUN_BYTES + " bytes");
        }
        var first = Following.newBuilder()
                .setRun(call.text(2))
                .addPositions(call.integer(3))
                .build();
        return keys -> {
            boolean starts = keys.following().isEmpty();
            if (starts) {
                keys.setFollowing(first);
            }
            return Replies.flag(starts);
        };
    }

    private static Action stop(Invocation call, boolean hasRun) {
        return keys -> {
            boolean stops = keys.following()
                    .filter(state -> !hasRun || state.getRun().equals(call.text(2)))
                    .isPresent();
            if (stops) {
                keys.setFollowing(Following.getDefaultInstance());
            }
            return Replies.flag(stops);
        };
    }
}
