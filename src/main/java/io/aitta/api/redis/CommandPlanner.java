package io.aitta.api.redis;

import com.google.protobuf.ByteString;
import io.aitta.common.PartitionId;
import io.aitta.kv.redis.DataCommand;
import io.aitta.kv.redis.DataCommand.Access;
import io.aitta.kv.redis.Keys;
import io.aitta.kv.redis.Replies;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.RedisReply;
import io.aitta.proto.record.v1.RedisRequest;
import io.aitta.proto.record.v1.TableSettings;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/**
 * Plans a {@link DataCommand} from its registration alone: splits it by partition, fetches the remaining parts of a
 * large reply, and merges the replies. Each instance serves one request.
 */
final class CommandPlanner {
    /** The maximum number of keys in a step, so that its changes fit into one log entry. */
    private static final int MAX_KEYS_TOGETHER = 16_384;

    private final Request request;
    private final DataCommand command;
    private final TableSettings table;
    private final RedisCommand whole;

    private final List<RedisReply> parts = new ArrayList<>(1);
    private long replyBytes;
    private long replyItems;

    /**
     * @param arguments those after the command's name, with the keys at the same positions as in the request
     * @throws RedisException if they are wrong
     */
    CommandPlanner(Request request, DataCommand command, List<ByteString> arguments) {
        this.request = request;
        this.command = command;
        table = request.tableSettings();
        whole = command.with(arguments);
        command.check(whole, table, request.services.node().partitions().nowMillis());
    }

    static Plan plan(Request request, DataCommand command) {
        return new CommandPlanner(request, command, request.from(1)).plan(Reply::value);
    }

    /** @param toReply receives the merged reply, unless that is an error */
    Plan plan(Function<RedisReply, Reply> toReply) {
        return collect(steps(), toReply);
    }

    private Plan collect(List<Step> steps, Function<RedisReply, Reply> toReply) {
        return new Plan.Keyed(steps, replies -> {
            replies.forEach(this::add);
            var last = replies.get(replies.size() - 1);
            return last.hasNext()
                    ? collect(List.of(part(last.getNext(), 0)), toReply)
                    : toReply.apply(Replies.merge(parts));
        });
    }

    private void add(RedisReply part) {
        parts.add(part);
        replyItems += part.getElementsCount() / (part.getKind() == RedisReply.Kind.MAP ? 2 : 1);
        for (var element : part.getElementsList()) {
            replyBytes += element.getText().size();
        }
        // As with GET, a single value is exempt from the reply size limit.
        if (replyItems > 1) {
            request.requireReplyFits(
                    replyBytes, command.split() == DataCommand.Split.NEVER ? Request.FEWER_FIELDS : Request.FEWER_KEYS);
        }
    }

    /**
     * Returns the step that reads one part of a single-key command's reply.
     *
     * @param cursor the {@code next} of the previous part; null for the first one
     * @param maxItems 0 for as many as fit
     */
    Step part(ByteString cursor, int maxItems) {
        var part = whole.toBuilder().setMaxItems(maxItems);
        if (cursor != null) {
            part.setCursor(cursor);
        }
        return step(partitionOf(command.keyPositions(whole).get(0)), part.build());
    }

    List<Step> steps() {
        if (command.keys() == Keys.TABLE) {
            var routes = request.table();
            return IntStream.range(0, routes.partitions())
                    .mapToObj(partition -> step(routes.id(partition), whole))
                    .toList();
        }
        var positions = command.keyPositions(whole);
        return switch (command.split()) {
            case NEVER -> List.of(together(positions));
            case BY_KEY -> byKey(positions);
            case BY_PARTITION -> byPartition(positions);
        };
    }

    private Step together(List<Integer> positions) {
        var partition = positions.isEmpty() ? request.table().id(0) : partitionOf(positions.get(0));
        for (int position : positions) {
            if (!partitionOf(position).equals(partition)) {
                throw Request.crossSlot();
            }
        }
        Request.requireFitting(whole);
        return step(partition, whole);
    }

    private List<Step> byKey(List<Integer> positions) {
        return positions.stream()
                .map(position -> step(partitionOf(position), restrictedTo(List.of(position))))
                .toList();
    }

    private List<Step> byPartition(List<Integer> positions) {
        var steps = new ArrayList<Step>();
        positions.stream()
                .collect(Collectors.groupingBy(this::partitionOf, LinkedHashMap::new, Collectors.toList()))
                .forEach((partition, own) -> {
                    var together = restrictedTo(own);
                    if (own.size() <= MAX_KEYS_TOGETHER && Request.fits(together)) {
                        steps.add(step(partition, together));
                    } else {
                        steps.addAll(byKey(own));
                    }
                });
        return steps;
    }

    /** The command with only the keys at these positions, each with the arguments that follow it. */
    private RedisCommand restrictedTo(List<Integer> positions) {
        var arguments = new ArrayList<ByteString>();
        for (int position : positions) {
            arguments.addAll(whole.getArgumentsList()
                    .subList(position, position + command.keys().step()));
        }
        return command.with(arguments);
    }

    private PartitionId partitionOf(int keyPosition) {
        return request.table().idOf(request.raw(keyPosition));
    }

    private Step step(PartitionId partition, RedisCommand part) {
        int seed = command.access() == Access.READ ? ThreadLocalRandom.current().nextInt() : 0;
        var sent = RedisRequest.newBuilder()
                .setSeed(seed)
                .addCommands(part)
                .setTable(table)
                .build();
        if (!command.isRead()) {
            return new Step(partition, sent, null);
        }
        var read = GetOperation.newBuilder().setRedis(sent);
        if (command.access() == Access.READ_VALUE) {
            read.setKey(part.getArguments(command.keys().first()));
        }
        return new Step(partition, sent, read.build());
    }
}
