package io.aitta.redis.commands.streams;

import static io.aitta.redis.commands.RedisException.require;

import com.dynatrace.hash4j.hashing.Hashing;
import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.redis.commands.DataCommand.Action;
import io.aitta.redis.commands.Invocation;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.types.stream.IdempotentIds;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.List;

/**
 * The commands XCFGSET and XIDMPRECORD, and the arguments of XADD, that concern the {@link IdempotentIds} of a stream.
 */
final class IdempotentAdd {
    private IdempotentAdd() {}

    /**
     * Reads and validates a producer id or an idempotent id.
     *
     * @param what "producer" or "idempotent", for error messages
     */
    static ByteString id(Invocation call, int position, String what) {
        require(!call.bytes(position).isEmpty(), "the " + what + " ID must not be empty");
        if (call.bytes(position).size() > call.table().getMaxKeyBytes()) {
            throw RedisException.tooLarge(what + " ID", call.table().getMaxKeyBytes());
        }
        return call.bytes(position);
    }

    /**
     * The idempotent id that IDMPAUTO derives from an entry's fields, regardless of their order. It must be computed
     * exactly as in Redis, because imported streams contain ids that Redis has computed.
     */
    static ByteString nameOf(List<ByteString> fields) {
        long lowSum = 0;
        long highSum = 0;
        long lowXor = 0;
        long highXor = 0;
        for (var field : Lists.partition(fields, 2)) {
            var hash = Hashing.xxh3_128()
                    .hashBytesTo128Bits(field.get(0)
                            .concat(littleEndian(field.get(0).size()))
                            .concat(field.get(1))
                            .toByteArray());
            lowSum += hash.getLeastSignificantBits();
            highSum += hash.getMostSignificantBits();
            lowXor ^= hash.getLeastSignificantBits();
            highXor ^= hash.getMostSignificantBits();
        }
        return littleEndian(lowSum ^ Long.rotateLeft(highXor, 1))
                .concat(littleEndian(highSum ^ Long.rotateLeft(lowXor, 1)));
    }

    private static ByteString littleEndian(long number) {
        return ByteString.copyFrom(ByteBuffer.allocate(Long.BYTES)
                .order(ByteOrder.LITTLE_ENDIAN)
                .putLong(number)
                .array());
    }

    /** XCFGSET key [IDMP-DURATION seconds] [IDMP-MAXSIZE count] */
    static Action configure(Invocation call) {
        require(call.hasAfter(1), "At least one parameter must be specified");
        for (int i = 2; i < call.size(); i += 2) {
            require(List.of("IDMP-DURATION", "IDMP-MAXSIZE").contains(call.option(i)), "syntax error");
        }
        int seconds = setting(call, "IDMP-DURATION", IdempotentIds.MAX_SECONDS, "seconds");
        int perProducer = setting(call, "IDMP-MAXSIZE", IdempotentIds.MAX_PER_PRODUCER, "entries");
        return keys -> {
            var stream = Streams.existing(call, keys, 1);
            var ids = stream.idempotentIds();
            ids.configure(
                    seconds != 0 ? seconds : ids.stored().getDurationSeconds(),
                    perProducer != 0 ? perProducer : ids.stored().getMaxIdsPerProducer());
            stream.save(KeyspaceEvent.SILENT);
            return Replies.OK;
        };
    }

    /** Reads one option of XCFGSET. Returns 0 if the option is not given. */
    private static int setting(Invocation call, String name, int max, String unit) {
        long value = 0;
        for (int i = 2; i < call.size(); i += 2) {
            if (call.word(i).equals(name)) {
                require(value == 0, name + " specified multiple times");
                value = call.integer(i + 1);
                require(value >= 1 && value <= max, name + " must be between 1 and " + max + " " + unit);
            }
        }
        return (int) value;
    }

    /** {@code XIDMPRECORD key producer name id} records an idempotent id for an entry that exists. */
    static Action record(Invocation call) {
        var producer = id(call, 2, "producer");
        var name = id(call, 3, "idempotent");
        var entry = Streams.id(call.text(4));
        return keys -> {
            var stream = Streams.existing(call, keys, 1);
            require(stream.fieldsOf(entry).isPresent(), "No such message in stream");
            var ids = stream.idempotentIds();
            var known = ids.find(producer, name, keys.nowMillis());
            if (known.filter(entry::equals).isEmpty()) {
                // A replayed command may replace a known idempotent id: Redis replicates the command only if it has
                // succeeded there, so Redis had already forgotten that id.
                require(
                        known.isEmpty() || keys.isReplaying(),
                        "IID already exists for this producer with a different stream ID");
                if (ids.hasName(entry)) {
                    throw RedisException.limit(
                            "the entry has an idempotent ID already, and Aitta keeps one for each entry");
                }
                ids.add(producer, name, entry, keys.clockMillis());
                stream.save(KeyspaceEvent.SILENT);
            }
            return Replies.OK;
        };
    }
}
