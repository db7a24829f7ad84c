package io.aitta.redis.commands.strings;

import static io.aitta.redis.commands.DataCommand.Access.GROW;
import static io.aitta.redis.commands.DataCommand.Access.READ;

import com.google.protobuf.ByteString;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.Rejected;
import io.aitta.kv.types.Strings;
import io.aitta.redis.commands.DataCommand.Action;
import io.aitta.redis.commands.Invocation;
import io.aitta.redis.commands.Keys;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Registry;
import io.aitta.redis.commands.Replies;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;

/** Commands on strings that hold a {@link HyperLogLog}. */
public final class HyperLogLogCommands {
    private HyperLogLogCommands() {}

    public static void register(Registry registry) {
        registry.add("pfadd", -2, GROW, Keys.ONE, HyperLogLogCommands::add);
        registry.add("pfcount", -2, READ, Keys.ALL, HyperLogLogCommands::count);
        registry.add("pfmerge", -2, GROW, Keys.ALL, HyperLogLogCommands::merge);
    }

    private static Action add(Invocation call) {
        return keys -> {
            var stored = Strings.get(keys, call.bytes(1));
            var changed = stored.isPresent() && HyperLogLog.isDense(stored.get())
                    ? HyperLogLog.addToDense(stored.get(), call.from(2))
                    : addToSparse(stored, call.from(2));
            changed.ifPresent(value -> store(call, keys, value));
            return Replies.flag(changed.isPresent());
        };
    }

    /** Returns the string to store; empty if the key exists and no register has changed. */
    private static Optional<ByteString> addToSparse(Optional<ByteString> stored, List<ByteString> elements) {
        var sketch = new HyperLogLog();
        stored.ifPresent(sketch::merge);
        boolean isChanged = stored.isEmpty();
        for (var element : elements) {
            isChanged |= sketch.add(element);
        }
        return isChanged ? Optional.of(sketch.encode()) : Optional.empty();
    }

    /**
     * PFCOUNT. Unlike Redis, it never stores the computed count in the string, because that would turn a read into a
     * replicated write.
     */
    private static Action count(Invocation call) {
        return keys -> {
            var cached = Strings.get(keys, call.bytes(1))
                    .filter(stored -> call.size() == 2)
                    .map(HyperLogLog::cachedCount)
                    .orElse(OptionalLong.empty());
            return Replies.integer(
                    cached.isPresent()
                            ? cached.getAsLong()
                            : union(keys, call.from(1)).count());
        };
    }

    private static Action merge(Invocation call) {
        return keys -> {
            store(call, keys, union(keys, call.from(1)).encode());
            return Replies.OK;
        };
    }

    private static HyperLogLog union(KeySpace keys, List<ByteString> sources) throws Rejected {
        var union = new HyperLogLog();
        for (var key : sources) {
            keys.checkTime();
            Strings.get(keys, key).ifPresent(union::merge);
        }
        return union;
    }

    private static void store(Invocation call, KeySpace keys, ByteString value) {
        if (value.size() > call.table().getMaxValueBytes()) {
            throw RedisException.tooLarge("string", call.table().getMaxValueBytes());
        }
        var key = call.bytes(1);
        keys.put(key, value, keys.keptExpiry(key, call.defaultTimeToLiveMillis()), KeyspaceEvent.PFADD);
    }
}
