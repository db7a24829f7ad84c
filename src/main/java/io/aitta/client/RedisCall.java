package io.aitta.client;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaException.Rejected;
import io.aitta.client.transport.Failures;
import io.aitta.common.SlotMap;
import io.aitta.proto.v1.ExecuteRequest;
import io.aitta.proto.v1.ExecuteResponse;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.RedisReply;
import java.util.List;
import java.util.Locale;
import java.util.stream.IntStream;

/**
 * A call that runs a Redis command. The client does not know whether the command reads or writes, so the request
 * carries both a write session stamp and a read consistency.
 */
final class RedisCall extends RetryableCall.Single<ExecuteRequest, ExecuteResponse, RedisReply> {
    private RedisCall(TableScope scope, ExecuteRequest.Builder request) {
        super(scope, KvGrpc.getExecuteMethod(), likelyKey(request.getArgumentsList()), request, RedisCall::unlessError);
    }

    static AittaFuture<RedisReply> run(TableScope scope, List<ByteString> command) {
        return scope.begin(new RedisCall(scope, ExecuteRequest.newBuilder().addAllArguments(command)));
    }

    private static RedisReply unlessError(ExecuteResponse response) {
        RedisReply reply = response.getReply();
        if (reply.getKind() == RedisReply.Kind.ERROR) {
            throw new Rejected(
                    Rejected.Kind.PRECONDITION,
                    Failures.reasonNamed(reply.getReason()),
                    reply.getText().toStringUtf8());
        }
        return reply;
    }

    /** Guesses the command's first key, to choose a node. A wrong guess only costs an extra hop between nodes. */
    private static ByteString likelyKey(List<ByteString> command) {
        if (command.size() < 2) {
            return ByteString.EMPTY;
        }
        boolean isScript =
                command.get(0).toStringUtf8().toLowerCase(Locale.ROOT).startsWith("eval");
        return command.get(isScript && command.size() > 3 ? 3 : 1);
    }

    @Override
    IntStream partitions(SlotMap slots) {
        return slots.partitions();
    }
}
