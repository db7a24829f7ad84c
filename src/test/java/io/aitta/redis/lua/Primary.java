package io.aitta.redis.lua;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.kv.EvaluatorBuilder;
import io.aitta.kv.MemoryState;
import io.aitta.kv.Operations;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.RedisRequest;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.scripts.Scripts;
import java.util.List;

/** Runs a script as the primary of an empty table does. */
final class Primary {
    private Primary() {}

    /** Returns the text of the reply, with a minus sign before an error, or the message of the rejection. */
    static String eval(String source) {
        var script = Scripts.of(ByteString.copyFromUtf8(source)).toBuilder().setCallerMayWrite(true);
        var command = RedisCommand.newBuilder().setScript(script);
        List.of("evalsha", script.getSha(), "2", "k", "other", "first", "second")
                .forEach(word -> command.addArguments(ByteString.copyFromUtf8(word)));
        var table = TableSettings.newBuilder()
                .setMaxKeyBytes(100)
                .setMaxNameBytes(100)
                .setMaxValueBytes(1 << 19);
        var request = RedisRequest.newBuilder().setTable(table).addCommands(command);
        var result = new EvaluatorBuilder(new MemoryState(), ApplyStateRecord.getDefaultInstance())
                .build()
                .evaluate(
                        List.of(Operations.encode(Operation.newBuilder().setRedis(request), null)),
                        1_000_000,
                        Long.MAX_VALUE);
        assertThat(result.bugs()).isEmpty();
        try {
            var outcome = Outcome.parseFrom(result.outcomes().get(0));
            var reply = outcome.getRedis();
            return outcome.hasRejected()
                    ? outcome.getRejected().getMessage()
                    : (reply.getKind() == RedisReply.Kind.ERROR ? "-" : "")
                            + reply.getText().toStringUtf8();
        } catch (InvalidProtocolBufferException invalid) {
            throw new AssertionError(invalid);
        }
    }
}
