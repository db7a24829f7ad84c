package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.kv.rows.Chunks;
import io.aitta.kv.rows.KeySpan;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.ValueType;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Keeps an index of all strings from the changes alone, without looking up a key's value, while keys expire lazily. */
class PreviousValuesModelTest {
    private static final List<String> KEYS = List.of("a", "b", "c", "d");

    private record Indexed(ByteString value, ByteString key) {}

    private final MemoryState state = new MemoryState();
    private final Set<Indexed> index = new HashSet<>();
    private long nowMillis = 1_000;

    @ParameterizedTest
    @ValueSource(longs = {1, 2, 3})
    void everyStringLeavesTheIndexByTheEventThatEndsIt(long seed) {
        var random = new Random(seed);
        state.hasPreviousValues = true;
        for (int step = 0; step < 1_500; step++) {
            nowMillis += random.nextInt(4);
            state.apply(nowMillis, operation(random));
            state.changes.stream().filter(change -> !change.getIsSuperseded()).forEach(this::follow);
            if (step % 50 == 49) {
                sweepAndCompare();
            }
        }
    }

    private void follow(Change change) {
        var key = change.getKey();
        var previous = change.getPrevious().getValue();
        if (change.hasPrevious()) {
            assertThat(index.remove(new Indexed(previous, key)))
                    .as("the previous value of %s is in the index", change.getKind())
                    .isTrue();
        }
        if (change.getKind() == Change.Kind.RANGE_DELETED) {
            index.removeIf(entry -> new KeySpan(key, change.getTo()).contains(entry.key()));
        } else if (change.getKind() != Change.Kind.EXPIRY_CHANGED) {
            assertThat(index.stream().map(Indexed::key))
                    .as("the indexed keys after %s '%s'", change.getKind(), change.getEvent())
                    .doesNotContain(key);
        }
        if (change.getKind() == Change.Kind.SET) {
            index.add(new Indexed(change.getValue(), key));
        } else if (change.getKind() == Change.Kind.FIELDS_CHANGED && change.getType() == ValueType.VALUE_TYPE_STRING) {
            byte[] value = Arrays.copyOf(previous.toByteArray(), Chunks.lengthIn(change.getValue()));
            change.getFieldsList()
                    .forEach(chunk -> chunk.getValue().copyTo(value, (int) Chunks.offsetOf(chunk.getName())));
            index.add(new Indexed(ByteString.copyFrom(value), key));
        }
    }

    private void sweepAndCompare() {
        state.apply(nowMillis, Operations.removeExpired(1_000));
        state.changes.forEach(this::follow);
        var stored = new HashSet<Indexed>();
        for (String key : KEYS) {
            var reply = state.get(Commands.read(Commands.command("get", key)), nowMillis)
                    .getRedis();
            if (reply.getKind() == RedisReply.Kind.BULK) {
                stored.add(new Indexed(reply.getText(), ByteString.copyFromUtf8(key)));
            }
        }
        assertThat(index).isEqualTo(stored);
    }

    private byte[] operation(Random random) {
        return switch (random.nextInt(20)) {
            case 0 -> Operations.removeExpired(1);
            case 1 -> Operations.deleteRange(KeySpan.ofPrefix(ByteString.copyFromUtf8(key(random))), null);
            case 2, 3, 4, 5, 6 ->
                Commands.write(Commands.multi(Stream.generate(() -> command(random))
                        .limit(random.nextInt(2, 6))
                        .toList()));
            default -> Commands.write(Commands.request(command(random)));
        };
    }

    private RedisCommand command(Random random) {
        String key = key(random);
        String other = key(random);
        int millis = random.nextInt(1, 12);
        // Small, worth superseding, and chunked.
        String value = String.valueOf(random.nextInt(1_000)).repeat(new int[] {1, 1, 200, 7_000}[random.nextInt(4)]);
        Object[][] commands = {
            {"set", key, value},
            {"set", key, value, "px", millis},
            {"set", key, value, "px", millis},
            {"set", key, value, "nx", "px", millis},
            {"set", key, value, "keepttl"},
            {"set", key, value, "pxat", 1},
            {"mset", key, value, other, "second"},
            {"append", key, value},
            {"setrange", key, random.nextInt(20_000), "patch"},
            {"setbit", key, random.nextInt(200_000), 1},
            {"bitop", "or", key, other},
            {"incr", key},
            {"pfadd", key, millis},
            {"del", key},
            {"getdel", key},
            {"getex", key, "px", millis},
            {"pexpire", key, millis},
            {"pexpireat", key, 1},
            {"persist", key},
            {"rename", key, other},
            {"copy", key, other, "replace"},
            {"hset", key, "f", value},
            {"hpexpire", key, millis, "fields", 1, "f"},
            {"sadd", key, millis},
            {"rpush", key, millis},
            {"lpop", key},
            {"sunionstore", key, other},
            {"zunionstore", key, 1, other},
            {"zrangestore", key, other, 0, -1},
            {"sort", other, "store", key},
            random.nextInt(5) == 0 ? new Object[] {"flushdb"} : new Object[] {"unlink", key, other}
        };
        return Commands.command(commands[random.nextInt(commands.length)]);
    }

    private static String key(Random random) {
        return KEYS.get(random.nextInt(KEYS.size()));
    }
}
