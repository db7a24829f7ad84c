package io.aitta.kv.redis;

import com.google.protobuf.ByteString;
import io.aitta.kv.Decimal;
import io.aitta.kv.HashFields;
import io.aitta.kv.Hashes;
import io.aitta.kv.KeySpace;
import io.aitta.kv.Rejected;
import io.aitta.kv.redis.DataCommand.Action;
import io.aitta.proto.record.v1.RedisReply;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.HashField;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.LongFunction;
import java.util.function.Predicate;

/** Commands on hashes. */
final class HashCommands {
    /** The per-element overhead in a reply. */
    private static final int ELEMENT_BYTES = 4;

    private HashCommands() {}

    // ---- reading ------------------------------------------------------------------------------------------------

    private static Optional<ByteString> field(Invocation call, KeySpace keys) throws Rejected {
        return Hashes.get(keys, call.bytes(1), call.bytes(2));
    }

    static Action get(Invocation call) {
        return keys -> Replies.bulkOrNil(field(call, keys));
    }

    static Action exists(Invocation call) {
        return keys -> Replies.flag(field(call, keys).isPresent());
    }

    static Action valueLength(Invocation call) {
        return keys ->
                Replies.integer(field(call, keys).orElse(ByteString.EMPTY).size());
    }

    static Action length(Invocation call) {
        return keys -> Replies.integer(Hashes.size(keys, call.bytes(1)));
    }

    /** Replies in parts if the values are large. The cursor is the position of the next name. */
    static Action getMany(Invocation call) {
        int first = call.cursor() == null ? 2 : Integer.parseInt(call.cursor().toStringUtf8());
        return keys -> {
            var values = Replies.array();
            long bytes = 0;
            for (int i = first; i < call.size(); i++) {
                if (call.isPartFull(i - first, bytes)) {
                    return values.setNext(ByteString.copyFromUtf8(Integer.toString(i)))
                            .build();
                }
                var value = Replies.bulkOrNil(Hashes.get(keys, call.bytes(1), call.bytes(i)));
                values.addElements(value);
                bytes += ELEMENT_BYTES + call.bytes(i).size() + value.getText().size();
            }
            return values.build();
        };
    }

    /** HGETALL, HKEYS and HVALS. They reply in parts if the hash is large; between the parts it may change. */
    static Action all(Invocation call, boolean withNames, boolean withValues) {
        return keys -> {
            var reply = withNames && withValues ? Replies.map() : Replies.array();
            if (Hashes.size(keys, call.bytes(1)) > 0) {
                visitPart(call, keys.fields(call.bytes(1)), reply, field -> {
                    if (withNames) {
                        reply.addElements(Replies.bulk(field.getName()));
                    }
                    if (withValues) {
                        reply.addElements(Replies.bulk(field.getValue()));
                    }
                });
            }
            return reply.build();
        };
    }

    /** Visits the fields for one part of a reply. If more follow, the reply's cursor is the name of the last one. */
    static void visitPart(Invocation call, HashFields fields, RedisReply.Builder reply, Consumer<HashField> visitor) {
        fields.visit(call.cursor(), new Predicate<>() {
            private ByteString lastName;
            private int count;
            private long bytes;

            @Override
            public boolean test(HashField field) {
                if (call.isPartFull(count, bytes)) {
                    reply.setNext(lastName);
                    return false;
                }
                visitor.accept(field);
                lastName = field.getName();
                count++;
                // The value was read, even if the reply leaves it out.
                bytes += field.getSerializedSize();
                return true;
            }
        });
    }

    // ---- writing ------------------------------------------------------------------------------------------------

    /** @param toReply gets the number of new fields */
    static Action set(Invocation call, LongFunction<RedisReply> toReply) {
        if (call.size() % 2 != 0) {
            throw call.wrongArity();
        }
        var fields = new ArrayList<HashField>();
        for (int i = 2; i < call.size(); i += 2) {
            fields.add(field(call.fieldName(i), call.newValue(i + 1)));
        }
        return keys -> toReply.apply(Hashes.set(keys, call.bytes(1), fields, call.defaultTimeToLiveMillis()));
    }

    static Action setIfMissing(Invocation call) {
        var set = set(call, Replies::integer);
        return keys -> field(call, keys).isPresent() ? Replies.flag(false) : set.run(keys);
    }

    static Action delete(Invocation call) {
        return keys -> Replies.integer(Hashes.delete(keys, call.bytes(1), call.from(2)));
    }

    static Action increment(Invocation call) {
        long amount = call.integer(3);
        var name = call.fieldName(2);
        return keys -> {
            var old = field(call, keys);
            if (old.isPresent() && Decimal.parse(old.get()).isEmpty()) {
                throw new RedisException(ErrorReason.NOT_A_NUMBER, "ERR hash value is not an integer");
            }
            long sum = Decimal.add(old, amount);
            put(call, keys, name, ByteString.copyFromUtf8(Long.toString(sum)));
            return Replies.integer(sum);
        };
    }

    static Action incrementByDecimal(Invocation call) {
        String amount = Numbers.decimal(call.text(3), "ERR value is NaN or Infinity");
        var name = call.fieldName(2);
        return keys -> {
            var sum = Numbers.add(field(call, keys), amount, "ERR hash value is not a float");
            put(call, keys, name, sum);
            return Replies.bulk(sum);
        };
    }

    private static void put(Invocation call, KeySpace keys, ByteString name, ByteString value) throws Rejected {
        Hashes.set(keys, call.bytes(1), List.of(field(name, value)), call.defaultTimeToLiveMillis());
    }

    private static HashField field(ByteString name, ByteString value) {
        return HashField.newBuilder().setName(name).setValue(value).build();
    }
}
