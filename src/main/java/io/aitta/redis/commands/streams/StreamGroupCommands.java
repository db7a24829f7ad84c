package io.aitta.redis.commands.streams;

import static io.aitta.redis.commands.RedisException.require;

import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.proto.record.v1.StreamDelivery;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.DataCommand.Action;
import io.aitta.redis.commands.Invocation;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.types.stream.ConsumerGroup;
import io.aitta.redis.types.stream.ConsumerGroup.Member;
import io.aitta.redis.types.stream.StreamId;
import io.aitta.redis.types.stream.StreamValue;
import java.util.List;
import java.util.Optional;
import java.util.function.LongUnaryOperator;

/** XGROUP, XACK, XNACK and XPENDING. */
final class StreamGroupCommands {
    private StreamGroupCommands() {}

    @FunctionalInterface
    private interface Subcommand {
        RedisReply run(StreamValue stream, long nowMillis);
    }

    static Action group(Invocation call) {
        return switch (call.word(1)) {
            case "CREATE", "SETID" -> position(call, call.word(1).equals("CREATE"));
            case "DESTROY" ->
                change(withSize(call, 4), KeyspaceEvent.XGROUP_DESTROY, false, (stream, now) -> {
                    var group = stream.group(call.bytes(3));
                    group.ifPresent(stream::destroy);
                    return Replies.flag(group.isPresent());
                });
            case "CREATECONSUMER" ->
                change(withSize(call, 5), KeyspaceEvent.XGROUP_CREATECONSUMER, false, (stream, now) -> {
                    var group = Streams.subcommandGroup(call, stream);
                    long before = group.consumerCount();
                    group.consumerOrNew(Streams.newName(call, 4), now);
                    return Replies.integer(group.consumerCount() - before);
                });
            case "DELCONSUMER" ->
                change(withSize(call, 5), KeyspaceEvent.XGROUP_DELCONSUMER, false, (stream, now) -> {
                    var consumer = Streams.subcommandGroup(call, stream).consumer(call.bytes(4));
                    return Replies.integer(consumer.map(Member::delete).orElse(0L));
                });
            case "HELP" -> {
                withSize(call, 2);
                yield keys -> Streams.help(
                        "XGROUP",
                        "CREATE <key> <group> <id|$> [MKSTREAM] [ENTRIESREAD <count>]",
                        "CREATECONSUMER <key> <group> <consumer>",
                        "DELCONSUMER <key> <group> <consumer>",
                        "DESTROY <key> <group>",
                        "SETID <key> <group> <id|$> [ENTRIESREAD <count>]");
            }
            default -> throw call.unknownSubcommand();
        };
    }

    static Invocation withSize(Invocation call, int arity) {
        if (!call.hasArity(arity)) {
            throw call.wrongSubcommandArity();
        }
        return call;
    }

    private static Action change(Invocation call, KeyspaceEvent event, boolean mayCreate, Subcommand subcommand) {
        return keys -> {
            var stream = Streams.open(call, keys, 2);
            require(
                    stream.exists() || mayCreate,
                    "The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the"
                            + " MKSTREAM option to create an empty stream automatically.");
            var reply = subcommand.run(stream, keys.clockMillis());
            stream.save(event);
            return reply;
        };
    }

    private static Action position(Invocation call, boolean isCreate) {
        String text = withSize(call, -5).text(4);
        boolean mayCreate = false;
        long read = StreamValue.UNKNOWN;
        for (int i = 5; i < call.size(); i++) {
            if (isCreate && call.word(i).equals("MKSTREAM")) {
                mayCreate = true;
            } else {
                require(call.option(i).equals("ENTRIESREAD"), "syntax error");
                read = call.integer(++i);
                require(read >= StreamValue.UNKNOWN, "value for ENTRIESREAD must be positive or -1");
            }
        }
        long entriesRead = read;
        var event = isCreate ? KeyspaceEvent.XGROUP_CREATE : KeyspaceEvent.XGROUP_SETID;
        return change(call, event, mayCreate, (stream, now) -> {
            var id = text.equals("$") ? stream.lastId() : isCreate ? Streams.id(text) : Streams.bound(text, false);
            if (isCreate && stream.group(call.bytes(3)).isPresent()) {
                throw new RedisException("BUSYGROUP Consumer Group name already exists");
            }
            var group = isCreate ? stream.createGroup(Streams.newName(call, 3)) : Streams.subcommandGroup(call, stream);
            group.moveTo(id, entriesRead);
            return Replies.OK;
        });
    }

    static Action acknowledge(Invocation call) {
        var ids = Streams.ids(call.from(3));
        return keys -> {
            var stream = Streams.open(call, keys, 1);
            long count = stream.group(call.bytes(2))
                    .map(group -> ids.stream().filter(group::acknowledge).count())
                    .orElse(0L);
            if (count > 0) {
                stream.save(KeyspaceEvent.SILENT);
            }
            return Replies.integer(count);
        };
    }

    /** XNACK key group SILENT | FAIL | FATAL IDS count id .. [RETRYCOUNT count] [FORCE] */
    static Action release(Invocation call) {
        LongUnaryOperator deliveries = switch (call.word(3)) {
            case "SILENT" -> before -> Math.max(0, before - 1);
            case "FAIL" -> before -> before;
            case "FATAL" -> before -> Long.MAX_VALUE;
            default -> throw new RedisException("ERR mode must be SILENT, FAIL, or FATAL");
        };
        List<StreamId> ids = List.of();
        boolean isForced = false;
        for (int i = 4; i < call.size(); i++) {
            if (call.word(i).equals("FORCE")) {
                isForced = true;
            } else if (call.option(i).equals("RETRYCOUNT")) {
                long given = call.integer(++i);
                require(given >= 0, "Invalid RETRYCOUNT value, must be >= 0");
                deliveries = before -> given;
            } else {
                require(call.option(i).equals("IDS"), "Unrecognized XNACK option '" + call.text(i) + "'");
                long count = call.atLeast(++i, 1, "ERR numids must be a positive integer");
                require(count < call.size() - i, "number of IDs doesn't match numids");
                ids = Streams.ids(call.from(i + 1).subList(0, (int) count));
                i += ids.size();
            }
        }
        require(!ids.isEmpty(), "syntax error, expected IDS keyword");
        return release(call, ids, deliveries, isForced);
    }

    /**
     * @param deliveries computes an entry's new delivery count from its old count
     * @param isForced whether entries that exist but are not pending are released too
     */
    private static Action release(Invocation call, List<StreamId> ids, LongUnaryOperator deliveries, boolean isForced) {
        return keys -> {
            var stream = Streams.open(call, keys, 1);
            var group = Streams.group(call, stream);
            long released = 0;
            for (var id : ids) {
                var before = group.delivery(id).map(StreamDelivery::getCount);
                if (before.isPresent() || isForced && stream.fieldsOf(id).isPresent()) {
                    group.release(id, deliveries.applyAsLong(before.orElse(0L)));
                    released++;
                }
            }
            stream.save(KeyspaceEvent.SILENT);
            return Replies.integer(released);
        };
    }

    static Action pending(Invocation call) {
        if (call.size() == 3) {
            return keys -> summary(call, Streams.group(call, Streams.open(call, keys, 1)));
        }
        int at = call.word(3).equals("IDLE") ? 5 : 3;
        require(call.size() == at + 3 || call.size() == at + 4, "syntax error");
        long minIdleMillis = at == 5 ? call.integer(4) : 0;
        long count = call.integer(at + 2);
        var min = Streams.bound(call.text(at), false);
        var max = Streams.bound(call.text(at + 1), true);
        return keys -> {
            var group = Streams.group(call, Streams.open(call, keys, 1));
            var index = call.hasAfter(at + 2)
                    ? group.consumer(call.bytes(at + 3)).map(Member::pending)
                    : Optional.of(group.pending());
            var reply = Replies.array();
            index.ifPresent(ids -> ids.visit(min, max, false, (id, row) -> {
                var delivery = group.delivery(id).orElseThrow();
                boolean isReleased = delivery.getRelease() != 0;
                long idleMillis = isReleased ? -1 : Math.max(0, keys.clockMillis() - delivery.getMillis());
                if ((isReleased || idleMillis >= minIdleMillis) && count > 0) {
                    reply.addElements(call.holdReply(Replies.array(
                            Streams.reply(id),
                            Replies.bulk(delivery.getConsumer()),
                            Replies.integer(idleMillis),
                            Replies.integer(delivery.getCount()))));
                }
                return reply.getElementsCount() < count;
            }));
            return reply.build();
        };
    }

    private static RedisReply summary(Invocation call, ConsumerGroup group) {
        var pending = group.pending();
        if (pending.size() == 0) {
            return Replies.array(Replies.integer(0), Replies.NIL, Replies.NIL, Replies.NIL_ARRAY);
        }
        var owners = Replies.array();
        group.forEachConsumer(consumer -> {
            long count = consumer.pending().size();
            if (count > 0) {
                owners.addElements(call.holdReply(
                        Replies.array(Replies.bulk(consumer.name()), Replies.bulk(Long.toString(count)))));
            }
        });
        return Replies.array(
                Replies.integer(pending.size()),
                Streams.reply(pending.first()),
                Streams.reply(pending.last()),
                owners.build());
    }
}
