package io.aitta.redis.commands.collections;

import static io.aitta.redis.commands.RedisException.require;

import com.google.protobuf.ByteString;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.Rejected;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.Aggregate;
import io.aitta.redis.commands.DataCommand.Action;
import io.aitta.redis.commands.Invocation;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Replies;
import java.util.ArrayList;
import java.util.List;

/**
 * A call of HSETEX or HGETEX, which write or read fields and set their expiry times. A time in the past deletes the fields. The
 * options may come in any order, as in Redis, and include Valkey's NX and XX for the key.
 */
final class ExpiringFields {
    private final Invocation call;
    private final boolean isSet;
    private final List<ByteString> names = new ArrayList<>();
    private final List<ByteString> values = new ArrayList<>();

    // Each field holds the option that was given, such as "NX", "FNX" or "EX", or is empty if none was.
    private String keyCondition = "";
    private String fieldCondition = "";
    private String expiry = "";

    /** The fields' new expiry time, in Unix milliseconds; 0 if no time is given. */
    private long millis;

    private ExpiringFields(Invocation call, boolean isSet) {
        this.call = call;
        this.isSet = isSet;
        for (int i = 2; i < call.size(); ) {
            i += readOption(i);
        }
        require(!names.isEmpty(), "missing FIELDS argument");
        if (millis != 0) {
            names.forEach(call::checkExpiringName);
        }
    }

    static Action set(Invocation call) {
        return new ExpiringFields(call, true)::write;
    }

    static Action get(Invocation call) {
        return new ExpiringFields(call, false)::read;
    }

    /** Reads one option, and returns the number of arguments that it occupies, including its name. */
    private int readOption(int at) {
        String option = call.word(at);
        String untimed = isSet ? "KEEPTTL" : "PERSIST";
        boolean isTimed = List.of("EX", "PX", "EXAT", "PXAT").contains(option);
        if (option.equals("FIELDS")) {
            return 2 + readFields(at + 1);
        } else if (isTimed || option.equals(untimed)) {
            require(expiry.isEmpty(), "Only one of EX, PX, EXAT, PXAT or " + untimed + " arguments can be specified");
            expiry = option;
            if (isTimed) {
                require(call.hasAfter(at), "missing expire time");
                millis = FieldExpiryCommands.time(
                        call, at + 1, option.startsWith("E") ? 1000 : 1, !option.endsWith("AT"));
            }
        } else if (isSet && (option.equals("FNX") || option.equals("FXX"))) {
            require(fieldCondition.isEmpty(), "Only one of FXX or FNX arguments can be specified");
            fieldCondition = option;
        } else if (isSet && (option.equals("NX") || option.equals("XX"))) {
            require(keyCondition.isEmpty(), "Only one of XX or NX arguments can be specified");
            keyCondition = option;
        } else {
            throw new RedisException("ERR unknown argument: " + call.text(at));
        }
        return isTimed ? 2 : 1;
    }

    /** Reads the count after FIELDS and the fields. Returns the number of arguments that the fields occupy. */
    private int readFields(int countAt) {
        require(names.isEmpty(), "FIELDS keyword specified multiple times");
        require(countAt < call.size(), "wrong number of arguments");
        long count = call.atLeast(countAt, 1, "ERR invalid number of fields");
        int width = isSet ? 2 : 1;
        require(count <= (call.size() - countAt - 1) / width, "wrong number of arguments");
        for (int i = countAt + 1; names.size() < count; i += width) {
            names.add(call.fieldName(i));
            if (isSet) {
                values.add(call.newValue(i + 1));
            }
        }
        return names.size() * width;
    }

    private RedisReply write(KeySpace keys) throws Rejected {
        FieldExpiryCommands.checkTime(call, keys, millis);
        var hash = HashCommands.openToWrite(call, keys, names);
        if (!keyCondition.isEmpty() && keys.get(call.bytes(1)).isPresent() != keyCondition.equals("XX")
                || !fieldCondition.isEmpty()
                        && names.stream()
                                .anyMatch(name -> hash.get(name).isPresent() != fieldCondition.equals("FXX"))) {
            return Replies.flag(false);
        }
        for (int i = 0; i < names.size(); i++) {
            hash.put(names.get(i), values.get(i));
            if (expiry.isEmpty()) {
                hash.expireAt(names.get(i), 0);
            }
        }
        hash.save(KeyspaceEvent.HSET);
        if (millis != 0) {
            // The expiry times are saved as a second change, because they have a keyspace event of their own.
            expire(keys, false);
        }
        return Replies.flag(true);
    }

    private RedisReply read(KeySpace keys) throws Rejected {
        FieldExpiryCommands.checkTime(call, keys, millis);
        return expire(keys, true);
    }

    /**
     * Applies the expiry option to the named fields that exist. If {@code wantsValues}, the reply has the fields'
     * values.
     */
    private RedisReply expire(KeySpace keys, boolean wantsValues) throws Rejected {
        var hash = HashCommands.openToWrite(call, keys, names);
        boolean deletes = millis != 0 && millis <= keys.nowMillis();
        var reply = new Aggregate(call, Replies.array());
        for (var name : names) {
            var value = hash.get(name);
            if (wantsValues) {
                reply.add(Replies.bulkOrNil(value));
            }
            if (deletes) {
                hash.delete(name);
            } else if (value.isPresent() && !expiry.isEmpty()) {
                hash.expireAt(name, millis);
            }
        }
        hash.save(deletes ? KeyspaceEvent.HDEL : millis == 0 ? KeyspaceEvent.HPERSIST : KeyspaceEvent.HEXPIRE);
        return reply.build();
    }
}
