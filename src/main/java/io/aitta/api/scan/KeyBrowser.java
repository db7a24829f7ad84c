package io.aitta.api.scan;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.kv.rows.ValueTypes;
import io.aitta.kv.types.Element;
import io.aitta.proto.v1.BrowseElementsRequest;
import io.aitta.proto.v1.BrowseElementsResponse;
import io.aitta.proto.v1.BrowseKeysRequest;
import io.aitta.proto.v1.BrowseKeysResponse;
import io.aitta.proto.v1.BrowsedKey;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.KeyRange;
import io.aitta.proto.v1.ReadConsistency;
import io.aitta.proto.v1.ScanEntry;
import io.aitta.proto.v1.ScanRequest;
import io.aitta.proto.v1.ScanResponse;
import io.aitta.proto.v1.ValueType;
import java.util.Base64;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/**
 * Lists the keys of a table, and the elements of a collection, for display: page by page, with truncated values. It
 * reads from the nearest replicas, so recent writes may be missing. Thread-safe.
 */
public final class KeyBrowser {
    private static final int MAX_KEYS = 100;
    private static final int VALUE_BYTES = 128;
    private static final int MAX_ELEMENTS = 5;
    private static final int KEY_BYTES = 32 << 10;

    private final ScanService scans;
    private final ElementBrowser elements;

    public KeyBrowser(ScanService scans, ElementBrowser elements) {
        this.scans = scans;
        this.elements = elements;
    }

    /** @throws ApiException if the request is invalid */
    public CompletionStage<BrowseKeysResponse> browseKeys(BrowseKeysRequest request, Call call) {
        try {
            return scans.scanPage(scan(request), call).thenCompose(page -> shown(page, request.getTable(), call));
        } catch (ApiException rejected) {
            // The request's field is named "after", not "cursor", so the error must name that.
            throw rejected.reason() == ErrorReason.BAD_CURSOR ? badAfter() : rejected;
        }
    }

    /** @throws ApiException if the request is invalid */
    public CompletionStage<BrowseElementsResponse> browseElements(BrowseElementsRequest request, Call call) {
        return elements.browse(request, call);
    }

    private static ApiException badAfter() {
        return ApiException.inField(
                ErrorReason.BAD_CURSOR,
                "after",
                "this value is not from a page of the same table, prefix and order; leave it out to get the first page");
    }

    private static ScanRequest scan(BrowseKeysRequest request) {
        if (Integer.compareUnsigned(request.getLimit(), MAX_KEYS) > 0) {
            throw ApiException.inField(ErrorReason.BAD_OPTION, "limit", "a page has 1 to " + MAX_KEYS + " keys");
        }
        return ScanRequest.newBuilder()
                .setTable(request.getTable())
                .setRange(KeyRange.newBuilder().setPrefix(KeyText.read(request.getPrefix(), "prefix")))
                .setLimit(request.getLimit() == 0 ? MAX_KEYS : request.getLimit())
                .setConsistency(ReadConsistency.READ_CONSISTENCY_EVENTUAL)
                .setCursor(cursor(request.getAfter()))
                .setRelaxed(true)
                .setOrdered(request.getOrdered())
                .build();
    }

    private static ByteString cursor(String after) {
        try {
            return ByteString.copyFrom(Base64.getUrlDecoder().decode(after));
        } catch (IllegalArgumentException garbage) {
            throw badAfter();
        }
    }

    private CompletionStage<BrowseKeysResponse> shown(ScanResponse page, String table, Call call) {
        var keys = BrowseKeysResponse.newBuilder()
                .setNext(Base64.getUrlEncoder()
                        .withoutPadding()
                        .encodeToString(page.getCursor().toByteArray()));
        // One collection at a time, because elements may be large.
        CompletionStage<?> read = CompletableFuture.completedFuture(null);
        for (ScanEntry entry : page.getEntriesList()) {
            var key = keys.addKeysBuilder().mergeFrom(shown(entry));
            if (key.getFields() > 0) {
                read = read.thenCompose(
                                previous -> elements.first(table, entry.getKey(), entry.getType(), MAX_ELEMENTS, call))
                        .thenAccept(first -> first.forEach(element -> key.addElements(shown(element))));
            }
        }
        return read.thenApply(all -> keys.build());
    }

    private static String shown(Element element) {
        var line = element.items().stream()
                .reduce((left, right) ->
                        left.concat(ByteString.copyFromUtf8(" ")).concat(right))
                .orElseThrow();
        return KeyText.write(line, VALUE_BYTES) + (line.size() > VALUE_BYTES ? "…" : "");
    }

    private static BrowsedKey shown(ScanEntry entry) {
        boolean isString = entry.getType() == ValueType.VALUE_TYPE_STRING;
        // A scan has only the length of a large bitmap.
        long size = isString && entry.getFields() > 0
                ? entry.getFields()
                : entry.getValue().size();
        var key = BrowsedKey.newBuilder()
                .setKey(KeyText.write(entry.getKey(), KEY_BYTES))
                .setValue(KeyText.write(entry.getValue(), VALUE_BYTES))
                .setValueSize(size)
                .setShortened(size > Math.min(VALUE_BYTES, entry.getValue().size()))
                .setVersion(entry.getVersion())
                .setLease(entry.getLease())
                .setType(ValueTypes.name(entry.getType()))
                .setFields(isString ? 0 : entry.getFields());
        if (entry.hasRemainingMillis()) {
            key.setRemainingMillis(entry.getRemainingMillis());
        }
        return key.build();
    }
}
