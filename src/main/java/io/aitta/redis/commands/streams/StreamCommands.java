package io.aitta.redis.commands.streams;

import static io.aitta.redis.commands.DataCommand.Access.GROW;
import static io.aitta.redis.commands.DataCommand.Access.READ;
import static io.aitta.redis.commands.DataCommand.Access.SHRINK;
import static io.aitta.redis.commands.RedisException.require;
import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.Rejected;
import io.aitta.redis.commands.Aggregate;
import io.aitta.redis.commands.Arguments;
import io.aitta.redis.commands.DataCommand.Action;
import io.aitta.redis.commands.Invocation;
import io.aitta.redis.commands.Keys;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Registry;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.types.stream.References;
import io.aitta.redis.types.stream.StreamId;
import io.aitta.redis.types.stream.StreamValue;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Registers all commands on streams, and implements the commands on entries: XADD, XTRIM, XDEL, XLEN, XRANGE, XREVRANGE
 * and XSETID.
 */
public final class StreamCommands {

    private StreamCommands() {}

    /** Reading and claiming count as SHRINK, so that consumers can drain a stream when a disk is nearly full. */
    public static void register(Registry registry) {
        registry.add("xack", -4, SHRINK, Keys.ONE, StreamGroupCommands::acknowledge);
        registry.add("xadd", -5, GROW, Keys.ONE, StreamCommands::add);
        registry.add("xautoclaim", -6, SHRINK, Keys.ONE, StreamClaim::scanning);
        registry.add("xclaim", -6, SHRINK, Keys.ONE, StreamClaim::byIds);
        registry.add("xdel", -3, SHRINK, Keys.ONE, StreamCommands::delete);
        registry.add("xgroup", -2, GROW, Keys.AFTER_SUBCOMMAND, StreamGroupCommands::group);
        registry.add("xinfo", -2, READ, Keys.AFTER_SUBCOMMAND, StreamInfo::prepare);
        registry.add("xlen", 2, READ, Keys.ONE, StreamCommands::length);
        registry.add("xpending", -3, READ, Keys.ONE, StreamGroupCommands::pending);
        registry.add("xrange", -4, READ, Keys.ONE, call -> range(call, false));
        registry.add("xrevrange", -4, READ, Keys.ONE, call -> range(call, true));
        registry.add("xsetid", -3, SHRINK, Keys.ONE, StreamCommands::setId);
        registry.add("xtrim", -4, SHRINK, Keys.ONE, StreamCommands::trim);
        var streams = Keys.found(StreamRead::keyPositions);
        registry.addBlocking("xread", -4, READ, streams, StreamRead::prepare, StreamRead::blocking);
        registry.addBlocking("xreadgroup", -7, SHRINK, streams, StreamRead::prepare, StreamRead::blocking);
        registry.add("xackdel", -6, SHRINK, Keys.ONE, call -> new StreamDeletion(call, true));
        registry.add("xcfgset", -2, SHRINK, Keys.ONE, IdempotentAdd::configure);
        registry.add("xdelex", -5, SHRINK, Keys.ONE, call -> new StreamDeletion(call, false));
        registry.add("xidmprecord", 5, GROW, Keys.ONE, IdempotentAdd::record);
        registry.add("xnack", -7, SHRINK, Keys.ONE, StreamGroupCommands::release);
    }

    private static Action add(Invocation call) {
        var options = new Options(call, true);
        int at = options.end;
        String text = at < call.size() ? call.text(at) : "*";
        boolean hasSequence = !text.endsWith("-*");
        var given = text.equals("*") ? null : Streams.id(hasSequence ? text : text.replace("-*", "-0"));
        if (call.size() - at < 3 || (call.size() - at) % 2 == 0) {
            throw call.wrongArity();
        }
        require(!hasSequence || !StreamId.ZERO.equals(given), "The ID specified in XADD must be greater than 0-0");
        var fields = call.newValuesFrom(at + 1);
        if (Replies.serializedSizeOfBulks(fields) > call.maxEntryBytes()) {
            throw RedisException.tooLarge("stream entry", call.maxEntryBytes());
        }
        return keys -> {
            var stream = Streams.open(call, keys, 1);
            if (!stream.exists() && !options.mayCreate) {
                return Replies.NIL;
            }
            var name = options.idempotentName(fields);
            var original = name.flatMap(known -> original(stream, options.producer(), known, given, keys));
            if (original.isPresent()) {
                stream.idempotentIds().countDuplicate();
                stream.save(KeyspaceEvent.SILENT);
                return Streams.reply(original.get());
            }
            var id = nextId(stream.lastId(), given, hasSequence, keys.clockMillis());
            stream.add(id, fields);
            name.ifPresent(known -> stream.idempotentIds().add(options.producer(), known, id, keys.clockMillis()));
            boolean mayTrim = options.mayTrim(stream.entries().size());
            stream.save(KeyspaceEvent.XADD);
            if (mayTrim) {
                options.trim(call, keys);
            }
            return Streams.reply(id);
        };
    }

    /**
     * Returns the id of the entry that an idempotent XADD duplicates; empty if the entry is new. For a replayed
     * command, Redis has made that decision by its own clock: it replicates a new entry with an explicit id, and a
     * duplicate without one.
     */
    private static Optional<StreamId> original(
            StreamValue stream, ByteString producer, ByteString name, @Nullable StreamId given, KeySpace keys) {
        if (keys.isReplaying()) {
            return given == null ? Optional.of(stream.lastId()) : Optional.empty();
        }
        require(given == null, "syntax error, IDMP/IDMPAUTO can be used only with auto-generated IDs");
        return stream.idempotentIds().find(producer, name, keys.clockMillis());
    }

    /**
     * Returns the id for a new entry.
     *
     * @param given the id in the command; null for "*", which derives the id from the current time
     * @param hasSequence false if the id in the command has "*" as its sequence number
     */
    private static StreamId nextId(StreamId last, @Nullable StreamId given, boolean hasSequence, long nowMillis) {
        require(!last.equals(StreamId.MAX), "The stream has exhausted the last possible ID, unable to add more items");
        if (given == null) {
            var now = new StreamId(nowMillis, 0);
            return now.isAfter(last) ? now : last.next();
        }
        var id = !hasSequence && given.millis() == last.millis()
                ? new StreamId(last.millis(), last.sequence() + 1)
                : given;
        require(id.isAfter(last), "The ID specified in XADD is equal or smaller than the target stream top item");
        return id;
    }

    private static Action trim(Invocation call) {
        var options = new Options(call, false);
        require(options.end == call.size(), "syntax error");
        require(options.trims, "syntax error, XTRIM must be called with a trimming strategy");
        return keys -> Replies.integer(options.trim(call, keys));
    }

    /** The options of XADD and XTRIM. */
    private static final class Options {
        private static final long DEFAULT_LIMIT = 10_000;

        /** The position of the first argument after the options. */
        int end = 2;

        boolean mayCreate = true;
        boolean trims;

        /** The producer id of IDMP or IDMPAUTO; null if XADD has neither option. */
        private @Nullable ByteString producer;

        /** The idempotent id of IDMP; null without that option. IDMPAUTO derives the id from the entry's fields. */
        private @Nullable ByteString name;

        /** The option KEEPREF, DELREF or ACKED; null if none is given. */
        private @Nullable References references;

        private boolean isApproximate;
        private long maxLength;
        private StreamId lastRemovable = StreamId.MAX;

        /**
         * The LIMIT option: the maximum number of entries to trim. 0 means no limit, and -1 that the option is not
         * given.
         */
        private long limit = -1;

        Options(Invocation call, boolean isAdd) {
            for (; end < call.size(); end++) {
                String option = call.option(end);
                if (option.equals("MAXLEN") || option.equals("MINID")) {
                    readThreshold(call, option.equals("MAXLEN"));
                } else if (option.equals("LIMIT")) {
                    limit = call.integer(++end);
                    require(limit >= 0, "The LIMIT argument must be >= 0.");
                } else if (isAdd && option.equals("NOMKSTREAM")) {
                    mayCreate = false;
                } else if (isAdd && (option.equals("IDMP") || option.equals("IDMPAUTO"))) {
                    readProducer(call, option);
                } else if (references == null
                        && List.of("KEEPREF", "DELREF", "ACKED").contains(call.word(end))) {
                    references = References.valueOf(call.word(end));
                } else {
                    break;
                }
            }
            require(limit <= 0 || trims, "syntax error, LIMIT cannot be used without specifying a trimming strategy");
            require(limit < 0 || isApproximate, "syntax error, LIMIT cannot be used without the special ~ option");
        }

        private void readProducer(Invocation call, String option) {
            require(producer == null, "syntax error, IDMP/IDMPAUTO specified multiple times");
            producer = IdempotentAdd.id(call, ++end, "producer");
            if (option.equals("IDMP")) {
                require(call.hasAfter(end), "syntax error");
                name = IdempotentAdd.id(call, ++end, "idempotent");
            }
        }

        /** Only for a call that has an {@link #idempotentName}. */
        ByteString producer() {
            return requireNonNull(producer);
        }

        Optional<ByteString> idempotentName(List<ByteString> fields) {
            return Optional.ofNullable(producer).map(given -> name != null ? name : IdempotentAdd.nameOf(fields));
        }

        private void readThreshold(Arguments call, boolean isLength) {
            require(!trims, "syntax error, MAXLEN and MINID options at the same time are not compatible");
            trims = true;
            String modifier = call.option(++end);
            isApproximate = modifier.equals("~");
            end += isApproximate || modifier.equals("=") ? 1 : 0;
            if (isLength) {
                maxLength = call.integer(end);
                require(maxLength >= 0, "The MAXLEN argument must be >= 0.");
            } else {
                var min = Streams.id(call.text(end));
                lastRemovable = min.equals(StreamId.ZERO) ? min : min.previous();
            }
        }

        /** False if {@link #trim} would remove nothing from a stream of this size, so it need not open the stream again. */
        boolean mayTrim(long size) {
            return trims && StreamValue.mostToTrim(size - maxLength, size, isApproximate && keepsReferences()) > 0;
        }

        private boolean keepsReferences() {
            return references == null || references == References.KEEPREF;
        }

        long trim(Invocation call, KeySpace keys) throws Rejected {
            var stream = Streams.open(call, keys, 1);
            long most = !isApproximate || limit == 0 ? Long.MAX_VALUE : limit < 0 ? DEFAULT_LIMIT : limit;
            long count = Math.min(most, stream.entries().size() - maxLength);
            long removed = keepsReferences()
                    ? stream.trim(count, lastRemovable, isApproximate)
                    : stream.trim(count, lastRemovable, requireNonNull(references));
            if (removed > 0) {
                stream.save(KeyspaceEvent.XTRIM);
            }
            return removed;
        }
    }

    private static Action length(Invocation call) {
        return keys -> Replies.integer(Streams.open(call, keys, 1).entries().size());
    }

    private static Action delete(Invocation call) {
        var ids = Streams.ids(call.from(2));
        return keys -> {
            var stream = Streams.open(call, keys, 1);
            long deleted = ids.stream().filter(stream::delete).count();
            if (deleted > 0) {
                stream.save(KeyspaceEvent.XDEL);
            }
            return Replies.integer(deleted);
        };
    }

    private static Action range(Invocation call, boolean reverse) {
        var from = Streams.bound(call.text(2), reverse);
        var to = Streams.bound(call.text(3), !reverse);
        long count = Long.MAX_VALUE;
        for (int i = 4; i < call.size(); i += 2) {
            require(call.option(i).equals("COUNT"), "syntax error");
            count = call.integer(i + 1);
        }
        long wanted = count;
        return keys -> {
            var stream = Streams.open(call, keys, 1);
            if (wanted <= 0 && stream.exists()) {
                return Replies.NIL_ARRAY;
            }
            var entries = new Aggregate(call, Replies.array());
            long[] added = {0};
            stream.entries()
                    .visit(
                            reverse ? to : from,
                            reverse ? from : to,
                            reverse,
                            (id, row) -> entries.add(Streams.entry(id, row)) && ++added[0] < wanted);
            return entries.build();
        };
    }

    private static Action setId(Invocation call) {
        var id = Streams.id(call.text(2));
        long added = -1;
        var deleted = StreamId.ZERO;
        for (int i = 3; i < call.size(); i += 2) {
            if (call.option(i).equals("ENTRIESADDED")) {
                added = call.integer(i + 1);
                require(added >= 0, "entries_added must be positive");
            } else {
                require(call.option(i).equals("MAXDELETEDID"), "syntax error");
                deleted = Streams.id(call.text(i + 1));
                require(
                        !deleted.isAfter(id),
                        "The ID specified in XSETID is smaller than the provided max_deleted_entry_id");
            }
        }
        return setId(call, id, added, deleted);
    }

    private static Action setId(Invocation call, StreamId id, long added, StreamId deleted) {
        return keys -> {
            var stream = Streams.existing(call, keys, 1);
            require(
                    !stream.maxDeletedId().isAfter(id),
                    "The ID specified in XSETID is smaller than current max_deleted_entry_id");
            require(
                    !stream.entries().last().isAfter(id),
                    "The ID specified in XSETID is smaller than the target stream top item");
            require(
                    added < 0 || added >= stream.entries().size(),
                    "The entries_added specified in XSETID is smaller than the target stream length");
            stream.setHistory(
                    id,
                    added < 0 ? stream.entriesAdded() : added,
                    deleted.equals(StreamId.ZERO) ? stream.maxDeletedId() : deleted);
            stream.save(KeyspaceEvent.XSETID);
            return Replies.OK;
        };
    }
}
