package io.aitta.redis.grpc;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.CommandService;
import io.aitta.api.scan.ElementBrowser;
import io.aitta.api.scan.KeyText;
import io.aitta.kv.rows.ValueTypes;
import io.aitta.kv.types.Element;
import io.aitta.proto.v1.BrowseElementsRequest;
import io.aitta.proto.v1.BrowseElementsResponse;
import io.aitta.proto.v1.BrowsedElement;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ExecuteRequest;
import io.aitta.proto.v1.ExecuteResponse;
import io.aitta.proto.v1.ReadConsistency;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.ValueType;
import io.aitta.redis.codec.ElementCodec;
import io.aitta.redis.commands.DumpCommands;
import io.aitta.redis.types.ArrayValue;
import java.util.Base64;
import java.util.List;
import java.util.concurrent.CompletionStage;

/**
 * Reads a collection of any size for display, page by page. A page is one DUMPPART, as in an export, so its size is
 * bounded and no node keeps anything between pages. Thread-safe.
 */
public record DumpedElements(CommandService redis) implements ElementBrowser {
    private static final int MAX_ELEMENTS = 100;
    private static final int ITEM_BYTES = 256;

    /** A JSON document is the only element of its page. */
    private static final int DOCUMENT_BYTES = 16 << 10;

    /**
     * The maximum number of items shown for one element: enough for a stream entry's id and twenty field-value pairs.
     */
    private static final int MAX_ITEMS = 41;

    private static final ByteString ENTRY = ByteString.copyFromUtf8("entry");

    @Override
    public CompletionStage<BrowseElementsResponse> browse(BrowseElementsRequest request, Call call) {
        if (Integer.compareUnsigned(request.getLimit(), MAX_ELEMENTS) > 0) {
            throw ApiException.inField(
                    ErrorReason.BAD_OPTION, "limit", "a page has 1 to " + MAX_ELEMENTS + " elements");
        }
        int limit = request.getLimit() == 0 ? MAX_ELEMENTS : request.getLimit();
        var key = KeyText.read(request.getKey(), "key");
        return execute(request.getTable(), call, "TYPE", key)
                .thenApply(DumpedElements::collectionType)
                .thenCompose(type -> page(request.getTable(), key, type, cursor(request.getAfter(), type), limit, call)
                        .thenApply(page -> shown(type, page)));
    }

    @Override
    public CompletionStage<List<Element>> first(String table, ByteString key, ValueType type, int limit, Call call) {
        return page(table, key, type, ByteString.EMPTY, limit, call)
                .thenApply(page -> page.elements().stream()
                        .map(element -> withoutExpiry(type, element))
                        .toList());
    }

    private static Element withoutExpiry(ValueType type, Element element) {
        return type == ValueType.VALUE_TYPE_HASH ? new Element(element.items().subList(0, 2)) : element;
    }

    /**
     * Reads one page of a collection's elements. For a stream, the page has only the entries, each as its id followed
     * by its fields.
     */
    private CompletionStage<ElementCodec.Page> page(
            String table, ByteString key, ValueType type, ByteString cursor, int limit, Call call) {
        return execute(table, call, "DUMPPART", key, ValueTypes.name(type), cursor, limit, "BYSCORE")
                .thenApply(part -> new ElementCodec.Page(
                        DumpCommands.elementsOf(part), part.getElements(0).getText()))
                .thenApply(page -> switch (type) {
                    case VALUE_TYPE_STREAM -> entries(page);
                    case VALUE_TYPE_ARRAY ->
                        new ElementCodec.Page(
                                page.elements().stream()
                                        .filter(ArrayValue::isValue)
                                        .toList(),
                                page.next());
                    default -> page;
                });
    }

    private static ElementCodec.Page entries(ElementCodec.Page page) {
        List<Element> entries = page.elements().stream()
                .takeWhile(element -> element.get(0).equals(ENTRY))
                .map(element -> new Element(element.from(1)))
                .toList();
        // DUMPPART returns a stream's consumer groups after its entries, so the first other element ends the listing.
        return new ElementCodec.Page(entries, entries.size() < page.elements().size() ? ByteString.EMPTY : page.next());
    }

    private CompletionStage<RedisReply> execute(String table, Call call, Object... words) {
        var request = ExecuteRequest.newBuilder()
                .setTable(table)
                .setConsistency(ReadConsistency.READ_CONSISTENCY_EVENTUAL)
                .addAllArguments(Element.of(words).items());
        return redis.execute(request.build(), call).thenApply(ExecuteResponse::getReply);
    }

    private static ValueType collectionType(RedisReply reply) {
        var type = ValueTypes.named(reply.getText().toStringUtf8())
                .orElseThrow(() -> ApiException.of(ErrorReason.KEY_NOT_FOUND, "the key does not exist"));
        if (type == ValueType.VALUE_TYPE_STRING) {
            throw ApiException.of(
                    ErrorReason.WRONG_TYPE,
                    "the key holds a string, which has no elements; read it with GET /aitta/v1/tables/TABLE/keys/KEY");
        }
        return type;
    }

    /**
     * Decodes the request's {@code after} field: one byte for the collection's type, followed by the cursor of
     * DUMPPART. The type is checked, because the key may hold another type by now, for which the cursor is meaningless.
     */
    private static ByteString cursor(String after, ValueType type) {
        if (after.isEmpty()) {
            return ByteString.EMPTY;
        }
        try {
            var bytes = ByteString.copyFrom(Base64.getUrlDecoder().decode(after));
            if (bytes.size() > 1 && bytes.byteAt(0) == type.getNumber()) {
                return bytes.substring(1);
            }
            throw badAfter(type);
        } catch (IllegalArgumentException garbage) {
            throw badAfter(type);
        }
    }

    private static ApiException badAfter(ValueType type) {
        return ApiException.inField(
                ErrorReason.BAD_CURSOR,
                "after",
                "this value is not from a page of a " + ValueTypes.name(type) + "; leave it out to get the first page");
    }

    private static BrowseElementsResponse shown(ValueType type, ElementCodec.Page page) {
        var response = BrowseElementsResponse.newBuilder().setType(ValueTypes.name(type));
        if (!page.next().isEmpty()) {
            var next = ByteString.copyFrom(new byte[] {(byte) type.getNumber()}).concat(page.next());
            response.setNext(Base64.getUrlEncoder().withoutPadding().encodeToString(next.toByteArray()));
        }
        page.elements().forEach(element -> response.addElements(shown(type, element)));
        return response.build();
    }

    private static BrowsedElement shown(ValueType type, Element element) {
        var shown = BrowsedElement.newBuilder();
        var items = withoutExpiry(type, element).items();
        if (type == ValueType.VALUE_TYPE_HASH && element.expiresAtMillis() > 0) {
            shown.setExpiresAtMillis(element.expiresAtMillis());
        }
        int maxBytes = type == ValueType.VALUE_TYPE_JSON ? DOCUMENT_BYTES : ITEM_BYTES;
        items.stream()
                .limit(MAX_ITEMS)
                .forEach(item -> shown.addItemsBuilder()
                        .setText(KeyText.write(item, maxBytes))
                        .setSize(item.size())
                        .setShortened(item.size() > maxBytes));
        return shown.setItemsLeftOut(items.size() - shown.getItemsCount()).build();
    }
}
