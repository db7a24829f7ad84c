package io.aitta.kv.redis;

import static io.aitta.kv.Follower.LEGACY_KEY;

import com.google.protobuf.ByteString;
import io.aitta.common.Feature;
import io.aitta.kv.KeySpace;
import io.aitta.kv.Strings;
import io.aitta.kv.redis.DataCommand.Action;
import io.aitta.proto.record.v1.Following;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.v1.RedisReply;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Optional;

/**
 * REPLAY run after (position count argument ...) ..., Aitta's own command, with which a table follows a Redis server. It
 * runs the commands whose position is beyond the table's, and stores the last position in the same operation. So each
 * takes effect once, however often and by whichever process it is sent. If one fails, none has an effect.
 *
 * <p>The reply is 0, and nothing is done, if the table is not in this run or has not reached the position {@code after}.
 * {@link FollowCommand} starts a run.
 */
public final class ReplayCommand {
    /** @param arguments empty to advance only the position */
    private record Change(long position, List<ByteString> arguments) {}

    private ReplayCommand() {}

    static void register(Registry registry) {
        registry.add("replay", -5, DataCommand.Access.GROW, Keys.NONE, ReplayCommand::prepare);
    }

    private static Action prepare(Invocation call) {
        FollowCommand.requireAlone(call);
        long after = call.integer(2);
        var changes = changes(call);
        // In Redis, a key without a time to live never expires.
        var table = call.table().toBuilder().clearDefaultTimeToLiveMillis().build();
        return keys -> {
            boolean isLegacy = keys.obeysLegacyKey() && !Feature.FOLLOWING_STATE.isEnabledAt(table.getClusterVersion());
            var following = (isLegacy ? legacyPosition(keys) : keys.following())
                    .filter(stored -> stored.getRun().equals(call.text(1)) && stored.getPosition() >= after);
            following.ifPresent(stored -> replay(stored, changes, table, keys, isLegacy));
            return Replies.flag(following.isPresent());
        };
    }

    /** For the importer of release 0.1.0, which can continue until the upgrade is finalized. */
    private static Optional<Following> legacyPosition(KeySpace keys) {
        String[] parts = Strings.getIfString(keys, LEGACY_KEY)
                .orElse(ByteString.EMPTY)
                .toStringUtf8()
                .split(" ");
        return parts.length != 2
                ? Optional.empty()
                : Numbers.read(ByteString.copyFromUtf8(parts[1])).stream()
                        .mapToObj(position -> Following.newBuilder()
                                .setRun(parts[0])
                                .setPosition(position)
                                .build())
                        .findAny();
    }

    private static List<Change> changes(Invocation call) {
        var changes = new ArrayList<Change>();
        long last = Long.MIN_VALUE;
        for (int at = 3; at < call.size(); ) {
            long position = call.integer(at);
            long count = call.hasAfter(at) ? call.integer(at + 1) : -1;
            at += 2;
            if (position < last || count < 0 || count > call.size() - at) {
                throw RedisException.syntax();
            }
            changes.add(new Change(position, call.from(at).subList(0, (int) count)));
            at += (int) count;
            last = position;
        }
        return changes;
    }

    private static void replay(
            Following stored, List<Change> changes, TableSettings table, KeySpace keys, boolean isLegacy) {
        long last = changes.get(changes.size() - 1).position;
        if (last <= stored.getPosition()) {
            return;
        }
        keys.ignoringExpiry(() -> changes.stream()
                .filter(change -> change.position > stored.getPosition() && !change.arguments.isEmpty())
                .forEach(change -> run(change.arguments, table, keys, isLegacy)));
        if (isLegacy) {
            keys.put(LEGACY_KEY, ByteString.copyFromUtf8(stored.getRun() + " " + last), 0, KeySpace.SILENT);
        } else {
            keys.setFollowing(stored.toBuilder().setPosition(last).build());
        }
    }

    /** Redis replicates only commands that succeed. So every error is a difference, and undoes the operation as a limit does. */
    private static void run(List<ByteString> arguments, TableSettings table, KeySpace keys, boolean isLegacy) {
        String name = arguments.get(0).toStringUtf8().toLowerCase(Locale.ROOT);
        var command = RedisCommand.newBuilder()
                .addAllArguments(arguments)
                .setArguments(0, ByteString.copyFromUtf8(name))
                .build();
        if (DataCommands.find(command) == null) {
            throw RedisException.limit("the command is not supported");
        }
        var reply = DataCommands.runNested(command, table, keys);
        if (reply.getKind() == RedisReply.Kind.ERROR) {
            throw RedisException.limit(reply.getText().toStringUtf8());
        } else if (isLegacy && DataCommands.keysOf(command).contains(LEGACY_KEY)) {
            throw RedisException.limit("the key " + LEGACY_KEY.toStringUtf8() + " is reserved");
        }
    }
}
