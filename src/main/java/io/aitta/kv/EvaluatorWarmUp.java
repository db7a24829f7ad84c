package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.common.HeapBudget;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.space.TimeLimit;
import io.aitta.kv.space.WorkMemory;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.RedisRequest;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.v1.IncrementRequest;
import java.util.List;
import java.util.function.BiPredicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Evaluates a few writes on an empty partition, and drops their effects. Only a primary evaluates writes, so a
 * node would otherwise load and initialize some hundred classes just after it has become primary, while the
 * partition's clients wait.
 */
public final class EvaluatorWarmUp {
    private static final long NOW_MILLIS = 1;
    private static final int MAX_BYTES = 1 << 20;

    private static final RowReader NO_ROWS = new RowReader() {
        @Override
        public byte @Nullable [] get(byte[] key) {
            return null;
        }

        @Override
        public boolean visit(byte[] from, byte[] to, boolean reverse, BiPredicate<byte[], byte[]> visitor) {
            return false;
        }

        @Override
        public Failure corrupt(String evidence) {
            return new Failure(evidence, null);
        }
    };

    private EvaluatorWarmUp() {}

    public static Evaluator.Result run() {
        var settings = new EvaluatorSettings(
                "",
                0,
                false,
                new TimeLimit(TimeLimit.DEFAULT_NANOS, () -> 0),
                SessionTable.Limits.DEFAULT,
                new HeapBudget(),
                new WorkMemory(MAX_BYTES),
                new RemovalHistory(MAX_BYTES),
                Deferral.NEVER,
                publication -> 0,
                () -> false);
        var evaluator = new Evaluator(NO_ROWS, ApplyStateRecord.getDefaultInstance(), settings);
        try {
            var increment = IncrementRequest.newBuilder().setKey(bytes("b")).setAmount(1);
            var writes = List.of(
                    Operations.set(bytes("a"), bytes("1"), stamp("client")),
                    Operations.encode(Operation.newBuilder().setIncrement(increment), null),
                    redis("set", "c", "1"),
                    redis("hset", "d", "field", "1"));
            var request = new Evaluator.Request(stamp("lane"), writes);
            return evaluator.evaluate(List.of(request), NOW_MILLIS, MAX_BYTES, writes.size());
        } finally {
            evaluator.close();
        }
    }

    private static SessionStamp stamp(String sender) {
        return SessionStamp.newBuilder()
                .setClientId(bytes(sender))
                .setSequence(1)
                .setStartedMillis(NOW_MILLIS)
                .build();
    }

    private static byte[] redis(String... arguments) {
        var command = RedisCommand.newBuilder()
                .addAllArguments(
                        Stream.of(arguments).map(EvaluatorWarmUp::bytes).toList());
        var table = TableSettings.newBuilder()
                .setMaxKeyBytes(MAX_BYTES)
                .setMaxValueBytes(MAX_BYTES)
                .setMaxNameBytes(MAX_BYTES)
                .setMaxRequestBytes(MAX_BYTES);
        var request = RedisRequest.newBuilder().addCommands(command).setTable(table);
        return Operations.encode(Operation.newBuilder().setRedis(request), null);
    }

    private static ByteString bytes(String text) {
        return ByteString.copyFromUtf8(text);
    }
}
