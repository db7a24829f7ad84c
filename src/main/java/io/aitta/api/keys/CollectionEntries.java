package io.aitta.api.keys;

import com.google.common.base.Enums;
import io.aitta.api.ApiException;
import io.aitta.api.CommandService;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.RedisRequest;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.KeyValue;
import io.aitta.proto.v1.RedisReply;

/** Runs each entry of a MultiSet that is a collection as a command of its own. */
final class CollectionEntries {
    private CollectionEntries() {}

    /**
     * @param index the position of the entry in its request
     * @param timeToLiveMillis 0 for none
     * @throws ApiException if the entry is invalid
     */
    static Operation.Builder operation(
            CommandService commands, KeyValue entry, int index, long timeToLiveMillis, TableSettings table) {
        if (!entry.getValue().isEmpty()) {
            throw invalid(ErrorReason.MALFORMED_REQUEST, index, "an entry has a value or a collection, not both");
        }
        RedisCommand command;
        try {
            command = commands.commandToStore(entry, timeToLiveMillis, table);
        } catch (IllegalArgumentException e) {
            throw invalid(
                    ErrorReason.MALFORMED_REQUEST,
                    index,
                    "the type, the elements or the time to live are invalid: " + e.getMessage());
        }
        return Operation.newBuilder()
                .setRedis(RedisRequest.newBuilder().addCommands(command).setTable(table));
    }

    private static ApiException invalid(ErrorReason reason, int index, String message) {
        return ApiException.inField(reason, "entries[" + index + "].collection", message);
    }

    /** @throws ApiException if the outcome is that of a command which has failed */
    static void requireSuccess(Outcome outcome) {
        RedisReply reply = outcome.getRedis();
        if (reply.getKind() == RedisReply.Kind.ERROR) {
            var reason =
                    Enums.getIfPresent(ErrorReason.class, reply.getReason()).or(ErrorReason.MALFORMED_REQUEST);
            throw ApiException.of(reason, reply.getText().toStringUtf8());
        }
    }
}
