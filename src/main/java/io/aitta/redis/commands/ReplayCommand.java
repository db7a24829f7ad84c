package io.aitta.redis.commands;

import static java.util.Objects.requireNonNull;

import com.google.common.base.Ascii;
import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.LiveImportState;
import io.aitta.kv.space.KeySpace;
import io.aitta.proto.record.v1.Following;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.DataCommand.Action;
import java.util.ArrayList;
import java.util.List;
import java.util.NavigableMap;
import java.util.TreeMap;

/**
 * {@code REPLAY run [FROM source key first-slot last-slot] after (position count argument ...) ...} is Aitta's own
 * command, with which {@code aitta import --follow} applies a Redis server's replication stream to a partition. Each
 * replicated command comes with its position in that stream. REPLAY runs the commands whose position is beyond the
 * partition's stored position, and stores the last position in the same operation. So each command takes effect once,
 * however often and by whichever process it is sent. If one command fails, none has an effect.
 *
 * <p>The run is the id of the import, which {@link FollowCommand} starts. Each source (a Redis primary, numbered from
 * 0) has its own position. The partition must have reached the position {@code after}, so that no commands are skipped.
 * The key only selects the partition, and is neither read nor written. The slots are the range whose changes the caller
 * has included. Without FROM, the source is 0 and the table must be single-partition.
 *
 * <p>{@code REPLAY run ACROSS source last-slot n (first-slot after)... (position count argument ...) ...} does the same for
 * n consecutive partitions at once, as a transaction of the table's coordinator. A command runs if the partition of its first
 * key has not reached its position, and all n partitions store the last position. So the two forms may alternate.
 *
 * <p>The reply is 1 on success. If it is {@link #NOT_FOLLOWING} or {@link #OTHER_SLOTS}, nothing was done.
 */
public final class ReplayCommand {
    /** The reply if the partition does not follow in the given run, or has not reached the position {@code after}. */
    public static final int NOT_FOLLOWING = 0;

    /** The reply if the partition does not own exactly the given slots, because it was split. */
    public static final int OTHER_SLOTS = -1;

    /** The position of the argument {@code key}. */
    private static final int KEY = 4;

    /**
     * A replicated command and its position in the replication stream.
     *
     * @param arguments the command's name and arguments; empty to advance the position without running a command
     */
    private record Change(long position, List<ByteString> arguments) {}

    private final Registry commands;

    private ReplayCommand(Registry commands) {
        this.commands = commands;
    }

    public static void register(Registry registry) {
        var keys = Keys.found(call -> hasSource(call) ? List.of(KEY) : List.of());
        registry.add("replay", -5, DataCommand.Access.GROW, keys, new ReplayCommand(registry)::prepare);
    }

    private static boolean hasSource(Arguments call) {
        return call.size() > KEY && call.word(2).equals("FROM");
    }

    public static boolean isAcrossPartitions(Arguments call) {
        return call.size() > KEY && call.word(2).equals("ACROSS");
    }

    private Action prepare(Invocation call) {
        if (isAcrossPartitions(call)) {
            return prepareAcross(call);
        }
        boolean hasSource = hasSource(call);
        FollowCommand.requireAlone(call, hasSource);
        int afterAt = hasSource ? KEY + 3 : 2;
        if (!call.hasAfter(afterAt)) {
            throw RedisException.syntax();
        }
        int source = hasSource ? source(call) : 0;
        long firstSlot = hasSource ? call.integer(KEY + 1) : SlotRange.ALL.first();
        long lastSlot = hasSource ? call.integer(KEY + 2) : SlotRange.ALL.last();
        long after = call.integer(afterAt);
        var changes = changes(call, afterAt + 1);
        var table = settingsOf(call);
        return keys -> {
            if (keys.slots().first() != firstSlot || keys.slots().last() != lastSlot) {
                return Replies.integer(OTHER_SLOTS);
            }
            if (hasSource) {
                FollowCommand.awaitCoordinator(keys, call.bytes(KEY));
            }
            var following = keys.following()
                    .filter(stored -> stored.getRun().equals(call.text(1)))
                    .filter(stored -> LiveImportState.positionOf(stored, source) >= after);
            following.ifPresent(stored -> replay(stored, source, changes, table, keys));
            return Replies.integer(following.isPresent() ? 1 : NOT_FOLLOWING);
        };
    }

    /** In Redis, a key without a time to live never expires, so the table's default time to live must not apply. */
    private static TableSettings settingsOf(Invocation call) {
        return call.table().toBuilder().clearDefaultTimeToLiveMillis().build();
    }

    private Action prepareAcross(Invocation call) {
        FollowCommand.requireAlone(call, true);
        int source = source(call);
        long lastSlot = call.integer(4);
        long count = call.hasAfter(4) ? call.integer(5) : 0;
        if (count < 1 || count > KeyHash.BUCKETS || !call.hasAfter(5 + 2 * (int) count)) {
            throw RedisException.syntax();
        }
        var after = new TreeMap<Integer, Long>();
        for (int at = 6; at < 6 + 2 * count; at += 2) {
            if (call.integer(at) < 0 || call.integer(at) > lastSlot || lastSlot >= KeyHash.SLOTS) {
                throw RedisException.syntax();
            }
            after.put((int) call.integer(at), call.integer(at + 1));
        }
        var changes = changes(call, 6 + 2 * (int) count);
        var table = settingsOf(call);
        return keys -> {
            var all = keys.followingByPartition();
            if (all.isEmpty()) {
                findRows(changes, table, keys);
                return Replies.integer(NOT_FOLLOWING);
            }
            var states = all.subMap(after.firstKey(), true, (int) lastSlot, true);
            if (!states.keySet().equals(after.keySet())) {
                return Replies.integer(OTHER_SLOTS);
            }
            boolean follows = after.entrySet().stream().allMatch(wanted -> {
                var state = requireNonNull(states.get(wanted.getKey()));
                return !state.getRun().isEmpty()
                        && state.getRun().equals(call.text(1))
                        && LiveImportState.positionOf(state, source) >= wanted.getValue();
            });
            if (follows) {
                replayAcross(states, source, changes, table, keys);
            }
            return Replies.integer(follows ? 1 : NOT_FOLLOWING);
        };
    }

    /** Runs the commands in a trial, so that the coordinator fetches their rows together. */
    private void findRows(List<Change> changes, TableSettings table, KeySpace keys) {
        keys.ignoringExpiry(() -> changes.stream()
                .filter(change -> !change.arguments.isEmpty())
                .forEach(change -> {
                    var command = commandOf(change.arguments);
                    var definition = commands.find(command);
                    if (definition != null) {
                        // An error means nothing here, because a trial guesses the rows that it lacks.
                        definition.runNested(command, table, keys);
                    }
                }));
    }

    private void replayAcross(
            NavigableMap<Integer, Following> states,
            int source,
            List<Change> changes,
            TableSettings table,
            KeySpace keys) {
        keys.ignoringExpiry(() -> changes.stream()
                .filter(change -> !change.arguments.isEmpty())
                .filter(change -> change.position > LiveImportState.positionOf(stateOf(change, states), source))
                .forEach(change -> run(change.arguments, table, keys)));
        long last = changes.get(changes.size() - 1).position;
        states.forEach((slot, state) -> keys.setFollowingOf(
                slot,
                LiveImportState.withPosition(
                        state, source, Math.max(last, LiveImportState.positionOf(state, source)))));
    }

    /** The state of the partition that would have run a command before a split: that of its first key. */
    private Following stateOf(Change change, NavigableMap<Integer, Following> states) {
        var command = commandOf(change.arguments);
        var definition = commands.find(command);
        List<ByteString> named = definition == null ? List.of() : definition.keysOf(command);
        int slot = named.isEmpty() ? 0 : KeyHash.slotOf(named.get(0).toByteArray());
        return states.floorEntry(Math.max(slot, states.firstKey())).getValue();
    }

    private static RedisCommand commandOf(List<ByteString> arguments) {
        String name = Ascii.toLowerCase(arguments.get(0).toStringUtf8());
        return RedisCommand.newBuilder()
                .addAllArguments(arguments)
                .setArguments(0, ByteString.copyFromUtf8(name))
                .build();
    }

    private static int source(Invocation call) {
        long source = call.integer(3);
        if (source < 0 || source >= LiveImportState.MAX_SOURCES) {
            throw new RedisException("ERR the source is a number from 0 to " + (LiveImportState.MAX_SOURCES - 1));
        }
        return (int) source;
    }

    private static List<Change> changes(Invocation call, int from) {
        var changes = new ArrayList<Change>();
        long last = Long.MIN_VALUE;
        for (int at = from; at < call.size(); ) {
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

    private void replay(Following stored, int source, List<Change> changes, TableSettings table, KeySpace keys) {
        long reached = LiveImportState.positionOf(stored, source);
        long last = changes.get(changes.size() - 1).position;
        if (last <= reached) {
            return;
        }
        keys.ignoringExpiry(() -> changes.stream()
                .filter(change -> change.position > reached && !change.arguments.isEmpty())
                .forEach(change -> run(change.arguments, table, keys)));
        keys.setFollowing(LiveImportState.withPosition(stored, source, last));
    }

    /**
     * Runs one replicated command. Redis replicates only commands that have succeeded, so an error means that Aitta's
     * data or behavior differs from Redis's. The error is thrown as a {@linkplain RedisException#limit limit}, which
     * undoes the whole operation.
     */
    private void run(List<ByteString> arguments, TableSettings table, KeySpace keys) {
        var command = commandOf(arguments);
        var definition = commands.find(command);
        if (definition == null) {
            throw RedisException.limit("the command is not supported");
        }
        if (!keys.slots().equals(SlotRange.ALL) && !ownsAll(keys.slots(), definition.keysOf(command))) {
            throw RedisException.limit("the keys of the command are in several partitions");
        }
        var reply = definition.runNested(command, table, keys);
        if (reply.getKind() == RedisReply.Kind.ERROR) {
            throw RedisException.limit(reply.getText().toStringUtf8());
        }
    }

    private static boolean ownsAll(SlotRange slots, List<ByteString> keys) {
        return keys.stream().allMatch(key -> slots.contains(KeyHash.slotOf(key.toByteArray())));
    }
}
