package io.aitta.redis.commands.json;

import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.Invocation;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.json.JsonOutput.Layout;
import io.aitta.redis.json.JsonValue;

/** Turns JSON values into the types of the Redis protocol. */
final class JsonReplies {
    /** The option FORMAT, which needs RESP3. */
    enum Format {
        /** JSON text: the default, which JSON.GET calls STRING and JSON.ARRPOP calls STRINGS. */
        TEXT,
        /** Null, booleans and numbers as RESP3 values, and all else as JSON text. */
        EXPAND1,
        EXPAND;

        /** @param textName the name of {@link #TEXT} in this command */
        static Format at(Invocation call, int position, String textName) {
            RedisException.require(call.isResp3(), "FORMAT argument is not supported on RESP2");
            String name = call.text(position);
            RedisException.require(
                    name.equals(textName) || name.equals("EXPAND") || name.equals("EXPAND1"), "wrong reply format");
            return name.equals(textName) ? TEXT : valueOf(name);
        }
    }

    private JsonReplies() {}

    static RedisReply formatted(JsonCall json, JsonValue value, Format format, Layout layout) {
        boolean isText = value.isContainer() || value.type() == JsonValue.Type.STRING;
        if (format == Format.TEXT || format == Format.EXPAND1 && isText) {
            return json.bulk(value, layout);
        }
        return switch (value.type()) {
            case BOOLEAN ->
                Replies.of(RedisReply.Kind.BOOLEAN)
                        .setInteger(value.isTrue() ? 1 : 0)
                        .build();
            case ARRAY -> json.each(value.elements(), element -> formatted(json, element, format, layout));
            case OBJECT -> {
                var map = Replies.map();
                value.members()
                        .forEach((name, member) -> map.addElements(json.hold(Replies.bulk(name)))
                                .addElements(json.hold(formatted(json, member, format, layout))));
                yield map.build();
            }
            default -> scalar(value);
        };
    }

    /** The form of JSON.RESP: a container is an array that begins with its opening bracket. */
    static RedisReply resp(JsonCall json, JsonValue value) {
        if (!value.isContainer()) {
            return scalar(value);
        }
        var array = Replies.array()
                .addElements(json.hold(Replies.status(value.type() == JsonValue.Type.ARRAY ? "[" : "{")));
        value.elements().forEach(element -> array.addElements(json.hold(resp(json, element))));
        value.members()
                .forEach((name, member) ->
                        array.addElements(json.hold(Replies.bulk(name))).addElements(json.hold(resp(json, member))));
        return array.build();
    }

    static RedisReply scalar(JsonValue value) {
        return switch (value.type()) {
            case NULL -> Replies.NIL;
            case BOOLEAN -> Replies.status(value.asString());
            case INTEGER, NUMBER -> value.isLong() ? Replies.integer(value.asLong()) : Replies.number(value.asDouble());
            default -> Replies.bulk(value.asString());
        };
    }
}
