package io.aitta.redis.port;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.port.resp.Output;
import io.aitta.redis.port.resp.ReplyWriter;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** A reply to a command. It is written after the replies to all earlier commands. */
@FunctionalInterface
public non-sealed interface Reply extends Plan, Output {
    Reply OK = status("OK");
    Reply QUEUED = status("QUEUED");
    Reply NIL = ReplyWriter::nil;
    Reply NIL_ARRAY = ReplyWriter::nilArray;
    Reply NONE = to -> {};

    /** An error reply. */
    record Failure(String text) implements Reply {
        @Override
        public void write(ReplyWriter to) {
            to.error(text);
        }
    }

    /** The next part of a large reply, which must be written directly after this part; null if this is the last. */
    default @Nullable Reply rest() {
        return null;
    }

    /** Several top-level replies to one command, such as the confirmations of SUBSCRIBE. */
    static Reply sequence(List<Reply> replies) {
        return to -> replies.forEach(reply -> reply.write(to));
    }

    static CompletableFuture<Reply> arrayWhenDone(List<CompletableFuture<Reply>> elements) {
        return CompletableFuture.allOf(elements.toArray(CompletableFuture[]::new))
                .thenApply(done ->
                        array(elements.stream().map(CompletableFuture::join).toList()));
    }

    /** Defers building a reply until it is written. Use this for replies that are far larger than their commands. */
    static Reply lazy(Supplier<Reply> reply) {
        return to -> reply.get().write(to);
    }

    /** The reply of a data command. */
    static Reply value(RedisReply value) {
        return to -> to.value(value);
    }

    static Reply status(String text) {
        return to -> to.status(text);
    }

    /** @param text starts with the error's code, such as ERR */
    static Reply error(String text) {
        return new Failure(text);
    }

    static Reply integer(long number) {
        return to -> to.integer(number);
    }

    static Reply bulk(ByteString bytes) {
        return to -> to.bulk(bytes);
    }

    static Reply bulk(String text) {
        return to -> to.bulk(text);
    }

    /** Converts numbers, lists and maps recursively, preserving map order. Other objects become strings. */
    static Reply of(Object value) {
        return switch (value) {
            case Reply reply -> reply;
            case Number number -> integer(number.longValue());
            case List<?> elements -> array(elements.stream().map(Reply::of).toList());
            case Map<?, ?> map ->
                to -> {
                    to.map(map.size());
                    map.forEach((name, of) -> {
                        of(name).write(to);
                        of(of).write(to);
                    });
                };
            default -> bulk(value.toString());
        };
    }

    static Reply array(List<Reply> elements) {
        return to -> {
            to.array(elements.size());
            elements.forEach(element -> element.write(to));
        };
    }

    static Reply bulks(List<ByteString> elements) {
        return to -> {
            to.array(elements.size());
            elements.forEach(to::bulk);
        };
    }
}
