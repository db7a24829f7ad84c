package io.aitta.api.redis;

import com.google.protobuf.ByteString;
import io.aitta.kv.redis.DataCommands;
import io.aitta.kv.redis.RedisException;
import io.aitta.proto.record.v1.RedisReply;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;

/** HSCAN and HRANDFIELD. They need this node's cursors or random numbers, so they are built on HGETALL and HKEYS. */
final class HashScans {
    private static final long DEFAULT_PAGE = 10;
    private static final int LARGEST_PAGE = 10_000;

    /** The maximum number of fields that HRANDFIELD returns if fields may repeat. */
    private static final long MAX_REPEATED = 1_000_000;

    private HashScans() {}

    /** @param value empty if it was not read */
    private record Field(ByteString name, ByteString value) {}

    private static CommandPlanner read(Request request, boolean withValues) {
        return new CommandPlanner(
                request, DataCommands.named(withValues ? "hgetall" : "hkeys"), List.of(request.bytes(1)));
    }

    private static List<Field> fieldsOf(RedisReply reply) {
        boolean withValues = reply.getKind() == RedisReply.Kind.MAP;
        var fields = new ArrayList<Field>();
        for (var elements = reply.getElementsList().iterator(); elements.hasNext(); ) {
            fields.add(new Field(
                    elements.next().getText(), withValues ? elements.next().getText() : ByteString.EMPTY));
        }
        return fields;
    }

    static Plan scan(Request request) {
        var options = ScanOptions.read(request, 3, true);
        String scope = request.client.table + '\0' + request.text(1);
        var services = request.services;
        var found = services.cursors().find(scope, ScanOptions.cursor(request, 2), !request.isQueued);
        if (found.isDone()) {
            return scan(request, options, scope, found.join());
        }
        // Another node has the position. The page may overlap with pipelined writes, as any page after the first may.
        var level = request.client.readLevel;
        var pinned = request.in(request.table());
        return new Plan.Alone(() -> found.thenApply(from -> scan(pinned, options, scope, from))
                .thenCompose(page -> services.runner()
                        .run(page.steps(), level, services.deadline())
                        .thenApply(done -> (Reply) page.next())));
    }

    private static Plan.Keyed scan(Request request, ScanOptions options, String scope, Cursors.Position from) {
        int count = (int) Math.min(options.count(DEFAULT_PAGE), LARGEST_PAGE);
        return new Plan.Keyed(List.of(read(request, !options.namesOnly()).part(from.after(), count)), replies -> {
            var page = replies.get(0);
            long next = page.hasNext() ? request.services.cursors().keep(scope, from.movedTo(0, page.getNext())) : 0;
            var found = new ArrayList<ByteString>();
            for (var field : fieldsOf(page)) {
                if (options.matches(field.name)) {
                    found.addAll(options.namesOnly() ? List.of(field.name) : List.of(field.name, field.value));
                }
            }
            return ScanOptions.reply(next, found);
        });
    }

    static Plan random(Request request) {
        boolean withValues = request.size() == 4 && request.word(3).equals("WITHVALUES");
        if (request.size() > 4 || request.size() == 4 && !withValues) {
            throw RedisException.syntax();
        }
        if (request.size() == 2) {
            return read(request, false)
                    .plan(all -> all.getElementsCount() == 0 ? Reply.NIL : Reply.value(any(all.getElementsList())));
        }
        long count = request.integer(2);
        if (count < -MAX_REPEATED) {
            throw new RedisException("ERR value is out of range");
        }
        return read(request, withValues).plan(all -> {
            var chosen = count >= 0 ? distinct(fieldsOf(all), count) : repeated(request, fieldsOf(all), -count);
            if (!withValues) {
                return Reply.bulks(chosen.stream().map(Field::name).toList());
            }
            return to -> {
                to.pairs(chosen.size());
                chosen.forEach(field -> to.pair(field.name, field.value));
            };
        });
    }

    private static List<Field> distinct(List<Field> fields, long count) {
        Collections.shuffle(fields, ThreadLocalRandom.current());
        return fields.subList(0, (int) Math.min(count, fields.size()));
    }

    /** Fields may repeat, so the reply can be larger than the hash. */
    private static List<Field> repeated(Request request, List<Field> fields, long count) {
        var chosen = new ArrayList<Field>();
        long bytes = 0;
        while (chosen.size() < count && !fields.isEmpty()) {
            var field = any(fields);
            chosen.add(field);
            bytes += field.name.size() + field.value.size();
            if (chosen.size() > 1) {
                request.requireReplyFits(bytes, Request.FEWER_FIELDS);
            }
        }
        return chosen;
    }

    private static <T> T any(List<T> elements) {
        return elements.get(ThreadLocalRandom.current().nextInt(elements.size()));
    }
}
