package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.common.SizeLimits;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.DataCommands;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/** Runs Redis commands on a partition in memory, and returns replies in the form of {@code RespClient}. */
public final class MemoryRedis {
    public final MemoryState state = new MemoryState();

    /** The number of packed chunks in the last reply to a read. */
    public int chunks;

    public int maxReplyBytes = SizeLimits.DEFAULT_REQUEST;

    public int maxWriteBytes = Commands.MAX_BYTES;

    /** The settings of the table. For writes, {@link #maxWriteBytes} replaces its limit on requests. */
    public final TableSettings.Builder table = Commands.TABLE.toBuilder();

    public long nowMillis = 1;

    /** Whether each write is followed by {@link MemoryState#unpackAll}, so that no command finds a packed collection. */
    public boolean unpacks;

    private int seed;

    /** @param line words that are separated by single spaces. Each character is one byte */
    public Object call(String line) {
        return call(line.split(" "));
    }

    public Object call(String... words) {
        var command = Commands.command(Stream.of(words)
                .map(word -> ByteString.copyFrom(word, StandardCharsets.ISO_8859_1))
                .toArray());
        if (DataCommands.find(command).isRead()) {
            return plain(read(command));
        }
        var request = Commands.request(command).toBuilder();
        request.setTable(table).getTableBuilder().setMaxRequestBytes(maxWriteBytes);
        var outcome = state.apply(nowMillis, Commands.write(request.build())).get(0);
        if (unpacks) {
            state.unpackAll();
        }
        return outcome.hasRejected() ? "-ERR " + outcome.getRejected().getMessage() : plain(outcome.getRedis());
    }

    public List<Object> list(String line) {
        return new ArrayList<>((List<?>) call(line));
    }

    private RedisReply read(RedisCommand command) {
        var get = Commands.read(command).toBuilder().setMaxReplyBytes(maxReplyBytes);
        get.getRedisBuilder().setTable(table).setSeed(++seed);
        var outcome = state.get(get.build(), nowMillis);
        chunks = outcome.getPacked().getChunksCount();
        try {
            var whole =
                    RedisReply.parseFrom(ByteString.copyFrom(outcome.getPacked().getChunksList())
                            .concat(outcome.getRedis().toByteString()));
            assertThat(whole.getElementsCount())
                    .isEqualTo(
                            outcome.getPacked().getCount() + outcome.getRedis().getElementsCount());
            return whole;
        } catch (InvalidProtocolBufferException e) {
            throw new AssertionError(e);
        }
    }

    private static Object plain(RedisReply reply) {
        return switch (reply.getKind()) {
            case NIL, NIL_ARRAY -> null;
            case INTEGER -> reply.getInteger();
            case ERROR -> "-" + reply.getText().toStringUtf8();
            case STATUS, BULK, DOUBLE, BIG_NUMBER -> reply.getText().toString(StandardCharsets.ISO_8859_1);
            case NESTED_MAP -> Lists.partition(Lists.transform(reply.getElementsList(), MemoryRedis::plain), 2);
            default -> reply.getElementsList().stream().map(MemoryRedis::plain).toList();
        };
    }
}
