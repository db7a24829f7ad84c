package io.aitta.redis.commands.scripts;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.kv.space.KeySpace;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.RedisReply.Kind;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.lua.Limits;
import io.aitta.redis.lua.LuaStack;
import io.aitta.redis.lua.LuaStack.Type;
import io.aitta.redis.types.Scores;
import java.nio.charset.StandardCharsets;
import java.util.List;

/** Converts between replies and Lua values, by the rules of Redis. An instance serves one call of a script. */
final class LuaReplies {
    /**
     * The maximum nesting depth of a script's reply. It stays well below the 100 levels at which protobuf parsers
     * reject a message.
     */
    private static final int MAX_DEPTH = 64;

    private final KeySpace keys;
    private final int maxBytes;

    private boolean isResp3;

    /**
     * The size in bytes of the script's reply so far. It needs its own limit, because small Lua tables that share
     * elements can expand to a huge reply.
     */
    private long bytes;

    LuaReplies(KeySpace keys, int maxBytes) {
        this.keys = keys;
        this.maxBytes = maxBytes;
    }

    void useResp3(boolean enabled) {
        isResp3 = enabled;
    }

    boolean isResp3() {
        return isResp3;
    }

    static ByteString format(double number) {
        return ByteString.copyFromUtf8(Scores.format(number));
    }

    static RedisReply error(String text) {
        return line(Kind.ERROR, text)
                .setReason(ErrorReason.MALFORMED_REQUEST.name())
                .build();
    }

    private static RedisReply.Builder line(Kind kind, String text) {
        return text(kind, text.replace('\r', ' ').replace('\n', ' '));
    }

    private static RedisReply.Builder text(Kind kind, String text) {
        return Replies.of(kind).setText(ByteString.copyFrom(text, StandardCharsets.ISO_8859_1));
    }

    // ---- the replies of commands, as Lua values

    int push(LuaStack stack, RedisReply reply) {
        var elements = reply.getElementsList();
        return switch (reply.getKind()) {
            case NIL, NIL_ARRAY -> isResp3 ? stack.pushNil() : stack.push(false);
            case INTEGER -> stack.push((double) reply.getInteger());
            case STATUS, ERROR -> {
                stack.push(reply.getText().toByteArray());
                yield stack.wrap(reply.getKind() == Kind.STATUS ? "ok" : "err");
            }
            case DOUBLE ->
                isResp3 ? pushDouble(stack, reply) : stack.push(reply.getText().toByteArray());
            case ARRAY -> pushArray(stack, elements);
            case PAIRS -> pushArray(stack, isResp3 ? pairs(elements) : elements);
            case MAP, SET -> isResp3 ? pushKeyed(stack, reply) : pushArray(stack, elements);
            case NESTED_MAP -> isResp3 ? pushKeyed(stack, reply) : pushArray(stack, pairs(elements));
            default -> stack.push(reply.getText().toByteArray());
        };
    }

    private static int pushDouble(LuaStack stack, RedisReply reply) {
        stack.push(Double.parseDouble(reply.getText().toStringUtf8().replace("inf", "Infinity")));
        return stack.wrap("double");
    }

    private static List<RedisReply> pairs(List<RedisReply> flat) {
        return Lists.transform(Lists.partition(flat, 2), pair -> Replies.array(pair.get(0), pair.get(1)));
    }

    private int pushArray(LuaStack stack, List<RedisReply> elements) {
        // In RESP3 an element may be nil, and the length of a table with holes depends on how the table has grown.
        stack.pushArray(isResp3 ? 0 : elements.size());
        for (int i = 0; i < elements.size(); i++) {
            push(stack, elements.get(i));
            stack.set(i + 1);
        }
        return 1;
    }

    /** Pushes an array of strings. */
    static void pushStrings(LuaStack stack, List<ByteString> strings) {
        stack.pushArray(strings.size());
        for (int i = 0; i < strings.size(); i++) {
            stack.push(strings.get(i).toByteArray());
            stack.set(i + 1);
        }
    }

    private int pushKeyed(LuaStack stack, RedisReply reply) {
        stack.pushTable();
        for (var elements = reply.getElementsList().iterator(); elements.hasNext(); stack.set()) {
            push(stack, elements.next());
            if (reply.getKind() == Kind.SET) {
                stack.push(true);
            } else {
                push(stack, elements.next());
            }
        }
        return stack.wrap(reply.getKind() == Kind.SET ? "set" : "map");
    }

    // ---- the result of the script, as a reply

    RedisReply pop(LuaStack stack) {
        return pop(stack, 0);
    }

    private RedisReply pop(LuaStack stack, int depth) {
        int below = stack.size() - 1;
        var reply = switch (stack.type(-1)) {
            case STRING -> Replies.bulk(UnsafeByteOperations.unsafeWrap(stack.bytes(-1)));
            case NUMBER -> Replies.integer((long) stack.number(-1));
            case BOOLEAN -> ofBoolean(stack.isTrue(-1));
            case TABLE -> depth == MAX_DEPTH ? error("ERR reached lua stack limit") : ofTable(stack, depth + 1);
            default -> Replies.NIL;
        };
        stack.resize(below);
        int size = Replies.ELEMENT_BYTES + reply.getText().size();
        keys.hold(size);
        bytes += size;
        if (bytes > maxBytes) {
            throw new Limits.Exceeded("the limit of " + maxBytes + " bytes for its reply");
        }
        return reply;
    }

    private RedisReply ofBoolean(boolean value) {
        if (isResp3) {
            return Replies.of(Kind.BOOLEAN).setInteger(value ? 1 : 0).build();
        }
        return value ? Replies.integer(1) : Replies.NIL;
    }

    private RedisReply ofTable(LuaStack stack, int depth) {
        stack.reserve(8);
        if (pushIf(stack, "err", Type.STRING)) {
            return error(stack.string(-1));
        } else if (pushIf(stack, "ok", Type.STRING)) {
            return line(Kind.STATUS, stack.string(-1)).build();
        } else if (pushIf(stack, "double", Type.NUMBER)) {
            return Replies.of(Kind.DOUBLE).setText(format(stack.number(-1))).build();
        } else if (pushIf(stack, "big_number", Type.STRING)) {
            return line(Kind.BIG_NUMBER, stack.string(-1)).build();
        } else if (pushIf(stack, "verbatim_string", Type.TABLE)) {
            return text(Kind.VERBATIM, (field(stack, "format") + "   ").substring(0, 3) + ":" + field(stack, "string"))
                    .build();
        } else if (pushIf(stack, "map", Type.TABLE)) {
            return ofKeys(stack, Replies.map(), depth);
        } else if (pushIf(stack, "set", Type.TABLE)) {
            return ofKeys(stack, Replies.set(), depth);
        }
        var array = Replies.array();
        while (stack.get(array.getElementsCount() + 1) != Type.NIL) {
            array.addElements(pop(stack, depth));
        }
        return array.build();
    }

    private RedisReply ofKeys(LuaStack stack, RedisReply.Builder reply, int depth) {
        for (stack.pushNil(); stack.next(); ) {
            stack.pushCopy(-2);
            reply.addElements(pop(stack, depth));
            if (reply.getKind() == Kind.MAP) {
                reply.addElements(pop(stack, depth));
            } else {
                stack.pop();
            }
        }
        return reply.build();
    }

    private static String field(LuaStack stack, String name) {
        String text = stack.get(name) == Type.STRING ? stack.string(-1) : "";
        stack.pop();
        return text;
    }

    /** Pushes a field of the table on top of the stack, if the field has this type. Returns whether it was pushed. */
    private static boolean pushIf(LuaStack stack, String name, Type type) {
        boolean hasType = stack.get(name) == type;
        if (!hasType) {
            stack.pop();
        }
        return hasType;
    }
}
