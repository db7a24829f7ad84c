package io.aitta.kv.redis;

import static io.aitta.kv.redis.StreamGroupCommands.withSize;

import io.aitta.common.Feature;
import io.aitta.kv.Follower;
import io.aitta.kv.redis.DataCommand.Action;
import io.aitta.proto.record.v1.Following;

/**
 * FOLLOW, Aitta's own command, which reads and changes whether a table is a {@link Follower} of a Redis server.
 *
 * <pre>
 *   START run position   1 if the table now follows; 0 if it followed already
 *   STATUS               the run and the position; nil if the table does not follow
 *   STOP [run]           1 if the table followed (in this run), and is now an ordinary one; else 0
 * </pre>
 */
final class FollowCommand {
    /** Each replica keeps the run in memory. */
    private static final int MAX_RUN_BYTES = 64;

    private FollowCommand() {}

    static void register(Registry registry) {
        registry.since(Feature.FOLLOWING_STATE)
                .add("follow", -2, DataCommand.Access.ADMIN, Keys.NONE, FollowCommand::prepare);
    }

    static void requireAlone(Invocation call) {
        if (call.isNested() || call.table().getSharded()) {
            throw new RedisException(
                    "ERR " + call.word(0) + " needs a single-partition table, and no transaction or script");
        }
    }

    private static Action prepare(Invocation call) {
        requireAlone(call);
        return switch (call.word(1)) {
            case "START" -> start(withSize(call, 4));
            case "STOP" -> stop(call);
            case "STATUS" -> {
                withSize(call, 2);
                yield keys -> keys.following()
                        .map(state -> Replies.array(Replies.bulk(state.getRun()), Replies.integer(state.getPosition())))
                        .orElse(Replies.NIL);
            }
            default ->
                throw new RedisException("ERR unknown subcommand '" + call.text(1) + "'. Use START, STATUS or STOP.");
        };
    }

    private static Action start(Invocation call) {
        if (call.bytes(2).isEmpty() || call.bytes(2).size() > MAX_RUN_BYTES) {
            throw new RedisException("ERR the name of a run has 1 to " + MAX_RUN_BYTES + " bytes");
        }
        var first = Following.newBuilder()
                .setRun(call.text(2))
                .setPosition(call.integer(3))
                .build();
        return keys -> {
            boolean starts = keys.following().isEmpty();
            if (starts) {
                keys.setFollowing(first);
            }
            return Replies.flag(starts);
        };
    }

    private static Action stop(Invocation call) {
        call.requireAtMost(3);
        return keys -> {
            boolean stops = keys.following()
                    .filter(state -> !call.hasAfter(1) || state.getRun().equals(call.text(2)))
                    .isPresent();
            if (stops) {
                keys.setFollowing(Following.getDefaultInstance());
            }
            return Replies.flag(stops);
        };
    }
}
