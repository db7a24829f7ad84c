package io.aitta.api.scan;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.kv.types.Element;
import io.aitta.proto.v1.BrowseElementsRequest;
import io.aitta.proto.v1.BrowseElementsResponse;
import io.aitta.proto.v1.ValueType;
import java.util.List;
import java.util.concurrent.CompletionStage;

/** Reads the elements of a collection for {@link KeyBrowser}. The package {@code redis} implements this interface. Thread-safe. */
public interface ElementBrowser {

    /** @throws ApiException if the request is invalid */
    CompletionStage<BrowseElementsResponse> browse(BrowseElementsRequest request, Call call);

    /** At most {@code limit} elements from the beginning of a collection. */
    CompletionStage<List<Element>> first(String table, ByteString key, ValueType type, int limit, Call call);
}
