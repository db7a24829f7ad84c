package io.aitta.api.keys;

import com.google.common.base.Enums;
import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.kv.DataCommands;
import io.aitta.kv.redis.DataCommand;
import io.aitta.kv.redis.RedisException;
import io.aitta.kv.rows.ValueTypes;
import io.aitta.kv.types.Element;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RedisRequest;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.KeyValue;
import io.aitta.proto.v1.RedisReply;
import java.util.ArrayList;

/** Runs each entry of a MultiSet that is a collection as a RESTOREPART command of its own. */
final class CollectionEntries {
    private static final DataCommand RESTORE_PART =
            DataCommands.find("restorepart").orElseThrow();

    private CollectionEntries() {}

    /**
     * @param index the position of the entry in its request
     * @param timeToLiveMillis 0 for none
     * @throws ApiException if the entry is invalid
     */
    static Operation.Builder operation(KeyValue entry, int index, long timeToLiveMillis, TableSettings table) {
        var collection = entry.getCollection();
        if (!entry.getValue().isEmpty()) {
            throw invalid(ErrorReason.MALFORMED_REQUEST, index, "an entry has a value or a collection, not both");
        }
        var arguments = new ArrayList<>(
                Element.of(entry.getKey(), timeToLiveMillis, ValueTypes.name(collection.getType()), 0, "REPLACE")
                        .items());
        for (var element : collection.getElementsList()) {
            arguments.add(ByteString.copyFromUtf8(Integer.toString(element.getItemsCount())));
            arguments.addAll(element.getItemsList());
        }
        var command = RESTORE_PART.with(arguments);
        try {
            // The validity of the arguments does not depend on the current time, so pass 0 for it.
            RESTORE_PART.check(command, table, 0);
        } catch (RedisException e) {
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
