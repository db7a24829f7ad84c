package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.common.Release;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.RedisRequest;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.scripts.Scripts;
import java.util.List;

/** Makes Redis commands as the Redis port sends them to a partition. */
public final class Commands {
    /** Low, so that tests reach it cheaply. */
    public static final int MAX_BYTES = 1_000_000;

    public static final TableSettings TABLE = TableSettings.newBuilder()
            .setMaxKeyBytes(1024)
            .setMaxValueBytes(512 << 10)
            .setMaxNameBytes(512 << 10)
            .setMaxRequestBytes(MAX_BYTES)
            .setClusterVersion(Release.CURRENT.maxVersion())
            .build();

    private Commands() {}

    /** @param arguments the command's name in lower case first; byte strings, or objects that are sent as text */
    public static RedisCommand command(Object... arguments) {
        var command = RedisCommand.newBuilder();
        for (Object argument : arguments) {
            command.addArguments(
                    argument instanceof ByteString bytes ? bytes : ByteString.copyFromUtf8(argument.toString()));
        }
        return command.build();
    }

    public static RedisRequest request(RedisCommand command) {
        return RedisRequest.newBuilder().setTable(TABLE).addCommands(command).build();
    }

    public static RedisRequest multi(List<RedisCommand> commands) {
        return RedisRequest.newBuilder()
                .setTable(TABLE)
                .setTransaction(true)
                .addAllCommands(commands)
                .build();
    }

    public static byte[] write(RedisRequest request) {
        return Operations.encode(Operation.newBuilder().setRedis(request), null);
    }

    public static byte[] write(Object... arguments) {
        return write(request(command(arguments)));
    }

    /** Gives an operation of the gRPC API the limit {@link #MAX_BYTES}. */
    public static byte[] limited(byte[] operation) {
        return Operations.with(operation, Operation.newBuilder().setTable(TABLE));
    }

    public static GetOperation read(RedisCommand command) {
        return GetOperation.newBuilder().setRedis(request(command)).build();
    }

    /** The elements of a reply as text; null for nil. */
    public static List<String> texts(RedisReply reply) {
        return reply.getElementsList().stream()
                .map(element -> element.getKind() == RedisReply.Kind.NIL
                        ? null
                        : element.getText().toStringUtf8())
                .toList();
    }

    /** EVALSHA without keys, with the script attached as the Redis port does it. */
    public static RedisCommand script(String source) {
        var script = Scripts.of(ByteString.copyFromUtf8(source));
        return command("evalsha", script.getSha(), 0).toBuilder()
                .setScript(script.toBuilder().setCallerMayWrite(true))
                .build();
    }
}
