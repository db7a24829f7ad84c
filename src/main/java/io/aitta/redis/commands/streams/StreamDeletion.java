package io.aitta.redis.commands.streams;

import static io.aitta.redis.commands.RedisException.require;

import com.google.common.base.Enums;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.Rejected;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.Aggregate;
import io.aitta.redis.commands.DataCommand.Action;
import io.aitta.redis.commands.Invocation;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.types.stream.References;
import io.aitta.redis.types.stream.StreamId;
import io.aitta.redis.types.stream.StreamValue;
import java.util.List;

/** A call of XDELEX, or of XACKDEL, which first acknowledges each entry for a group. The reply has a number for each id. */
final class StreamDeletion implements Action {
    private static final int NOT_FOUND = -1;
    private static final int DELETED = 1;
    private static final int STILL_REFERENCED = 2;

    private final Invocation call;
    private final boolean acknowledges;
    private final References references;
    private List<StreamId> ids = List.of();

    StreamDeletion(Invocation call, boolean acknowledges) {
        this.call = call;
        this.acknowledges = acknowledges;
        References given = null;
        for (int i = acknowledges ? 3 : 2; i < call.size(); i++) {
            if (call.option(i).equals("IDS")) {
                long count = call.atLeast(++i, 1, "ERR Number of IDs must be a positive integer");
                require(count < call.size() - i, "The `numids` parameter must match the number of arguments");
                ids = Streams.ids(call.from(i + 1).subList(0, (int) count));
                i += ids.size();
            } else {
                require(given == null, "syntax error");
                given = Enums.getIfPresent(References.class, call.word(i))
                        .toJavaUtil()
                        .orElseThrow(RedisException::syntax);
            }
        }
        require(!ids.isEmpty(), "IDS option is required");
        references = given == null ? References.KEEPREF : given;
    }

    @Override
    public RedisReply run(KeySpace keys) throws Rejected {
        var stream = Streams.open(call, keys, 1);
        long length = stream.entries().size();
        var results = new Aggregate(call, Replies.array());
        ids.forEach(id -> results.add(Replies.integer(delete(stream, id))));
        if (stream.exists()) {
            stream.save(stream.entries().size() < length ? KeyspaceEvent.XDEL : KeyspaceEvent.SILENT);
        }
        return results.build();
    }

    private int delete(StreamValue stream, StreamId id) {
        if (acknowledges
                && !stream.group(call.bytes(2))
                        .map(group -> group.acknowledge(id))
                        .orElse(false)) {
            return NOT_FOUND;
        } else if (references == References.ACKED && stream.isReferenced(id)) {
            return STILL_REFERENCED;
        } else if (references == References.DELREF) {
            stream.dropReferences(id);
        }
        return stream.delete(id) || acknowledges ? DELETED : NOT_FOUND;
    }
}
