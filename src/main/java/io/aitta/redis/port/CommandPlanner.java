package io.aitta.redis.port;

import static java.util.Objects.requireNonNull;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.common.SlotRange;
import io.aitta.kv.KeySlots;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.RedisRequest;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.DataCommands;
import io.aitta.redis.commands.DataCommand;
import io.aitta.redis.commands.DataCommand.Access;
import io.aitta.redis.commands.Keys;
import io.aitta.redis.commands.Replies;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import org.jspecify.annotations.Nullable;

/**
 * Plans a {@link DataCommand}, using only the properties with which it is registered. A command becomes one atomic
 * {@link Fragment}, except that a client that reads from replicas gets a fragment for each key of an MGET over several
 * partitions. Each instance serves one request.
 */
public final class CommandPlanner {

    private final Request request;
    private final DataCommand command;
    private final TableSettings table;
    private final RedisCommand whole;

    /**
     * @param arguments the arguments after the command's name, with the keys at the same positions as in the request
     * @throws RedisException if the arguments are invalid
     */
    public CommandPlanner(Request request, DataCommand command, List<ByteString> arguments) {
        this(request, command.inProtocol(command.with(arguments), request.client.protocol == 3));
    }

    CommandPlanner(Request request, RedisCommand whole) {
        this.request = request;
        this.whole = whole;
        command = requireNonNull(DataCommands.find(whole));
        table = request.tableSettings();
        command.check(whole, table, request.services.node().partitions().nowMillis());
    }

    public static Plan plan(Request request, DataCommand command) {
        return new CommandPlanner(request, command, request.from(1)).plan();
    }

    Plan plan() {
        var fragments = fragments();
        return new Plan.Keyed(fragments, replies -> reply(fragments, replies));
    }

    private Reply reply(List<Fragment> fragments, List<RedisReply> replies) {
        // The outcome is null within a transaction, whose commands run as one combined fragment.
        var outcome = fragments.get(0).outcome;
        if (outcome != null && outcome.hasPacked()) {
            return new PackedReply(outcome.getPacked(), replies.get(0));
        }
        var merged = Replies.merge(replies);
        if (replies.size() > 1 && command.isRead() && !request.isQueued) {
            request.requireReplyFits(merged.getSerializedSize());
        }
        return Reply.value(merged);
    }

    /**
     * Returns the fragment that reads a page of HGETALL or HKEYS.
     *
     * @param cursor the {@code next} of the previous page; null for the first one
     * @param maxFields at least 1
     */
    public Fragment page(@Nullable ByteString cursor, int maxFields) {
        var page = whole.toBuilder().setMaxItems(maxFields);
        if (cursor != null) {
            page.setCursor(cursor);
        }
        return fragment(slotAt(1), page.build());
    }

    public List<Fragment> fragments() {
        var keys = Lists.transform(command.keyPositions(whole), whole::getArguments);
        boolean isDivisible = command.split() != DataCommand.Split.NEVER;
        var slots = DataCommands.slotsOf(keys, List.of(whole));
        if (isDivisible && readsReplicasOfSeveralPartitions(slots)) {
            return byKey();
        }
        var fragment = fragment(slots, whole);
        if (!isDivisible || !fragment.isRead() || fragment.isForCoordinator()) {
            request.requireRequestFits(whole);
        }
        return List.of(fragment);
    }

    /**
     * Whether the command is a read of several partitions that need not be strong. Such a read need not be atomic
     * either, so it can bypass the coordinator.
     */
    private boolean readsReplicasOfSeveralPartitions(SlotRange slots) {
        return command.isRead()
                && !request.isQueued
                && request.client.levelOfKeyReads() != ReadLevel.STRONG
                && request.table().idOf(slots).isCoordinator();
    }

    /** Divides the command into one fragment for each key. */
    List<Fragment> byKey() {
        var arguments = whole.getArgumentsList();
        return command.keyPositions(whole).stream()
                .map(key -> fragment(slotAt(key), command.with(arguments.subList(key, key + 1))))
                .toList();
    }

    private SlotRange slotAt(int keyPosition) {
        return SlotRange.of(KeySlots.slotOf(whole.getArguments(keyPosition)));
    }

    private RedisRequest requestOf(RedisCommand part) {
        return DataCommands.withSeed(
                        RedisRequest.newBuilder(), ThreadLocalRandom.current().nextLong())
                .addCommands(part)
                .setTable(table)
                .build();
    }

    private Fragment fragment(SlotRange slots, RedisCommand part) {
        var sent = requestOf(part);
        if (!command.isRead()) {
            return new Fragment(request.table(), slots, sent, null);
        }
        var read = GetOperation.newBuilder()
                .setRedis(sent)
                .setMaxReplyBytes(request.services.limits().requestBytes());
        if (command.access() == Access.READ_VALUE && (command.keys() == Keys.ONE || part.getArgumentsCount() == 2)) {
            read.setKey(part.getArguments(command.keys().first()));
        }
        return new Fragment(request.table(), slots, sent, read.build());
    }
}
