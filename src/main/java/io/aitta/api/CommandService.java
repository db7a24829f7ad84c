package io.aitta.api;

import com.google.protobuf.ByteString;
import io.aitta.platform.security.Principal;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.v1.ExecuteRequest;
import io.aitta.proto.v1.ExecuteResponse;
import io.aitta.proto.v1.KeyValue;
import io.aitta.proto.v1.ListScriptsResponse;
import io.aitta.proto.v1.StoreScriptRequest;
import io.aitta.proto.v1.StoreScriptResponse;
import java.util.concurrent.CompletionStage;

/**
 * The parts of the gRPC API that need Redis: commands and scripts. The package {@code redis} implements this interface. A method
 * rejects an invalid request with an {@link ApiException}, which it throws or with which its stage fails. Thread-safe.
 */
public interface CommandService {

    /** @throws io.aitta.platform.security.AccessDenied if the caller may not send this request */
    void require(Principal caller, ExecuteRequest request);

    boolean mayWrite(ExecuteRequest request);

    /** The number of keys of a request, for quotas. */
    int keyCount(ExecuteRequest request);

    CompletionStage<ExecuteResponse> execute(ExecuteRequest request, Call call);

    /**
     * The command that stores an entry of a MultiSet that is a collection.
     *
     * @param timeToLiveMillis 0 for none
     * @throws IllegalArgumentException if the type, the elements or the time to live are invalid
     */
    RedisCommand commandToStore(KeyValue entry, long timeToLiveMillis, TableSettings table);

    /** One page of the stored scripts, for a backup. */
    CompletionStage<ListScriptsResponse> listScripts(String cursor);

    /** Stores a script of a backup. */
    CompletionStage<StoreScriptResponse> storeScript(StoreScriptRequest request);

    /** A command that changes nothing, and whose reply is an array that ends with the revision of the key's partition. */
    RedisCommand commandForRevision(ByteString key);
}
