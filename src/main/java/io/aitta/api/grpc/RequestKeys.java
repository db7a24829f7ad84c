package io.aitta.api.grpc;

import com.google.protobuf.ByteString;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Message;
import io.aitta.api.scan.KeyText;
import io.aitta.common.keys.KeyPrefixes;
import io.aitta.kv.rows.KeySpan;
import io.aitta.platform.security.AccessDenied;
import io.aitta.platform.security.Principal;
import io.aitta.platform.security.Role;
import io.aitta.proto.v1.Compare;
import io.aitta.proto.v1.GetRequest;
import io.aitta.proto.v1.KeyRange;
import io.aitta.proto.v1.TransactionOperation;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Finds the keys in the requests of a method that has the option {@code by_key}, and checks them against grants for key
 * prefixes. Any bytes or string field could name a key, so a method with a field that this class does not know needs the
 * whole table. Immutable.
 */
final class RequestKeys {
    /** The fields that select no keys. A cursor or a token only positions a request within the range that it names. */
    private static final Set<String> NOT_KEYS = Set.of(
            "table",
            "value",
            "RequestHeader.request_id",
            "RequestHeader.snapshot",
            "lease",
            "Session.client_id",
            "HashField.name",
            "CollectionElement.items",
            "Claim.id",
            "Claim.holder",
            "ScanRequest.cursor",
            "WatchRequest.token",
            "ReadPartitionRequest.cursor",
            "BrowseKeysRequest.after",
            "BrowseElementsRequest.after");

    /** The parts of a write that only read their key. */
    private static final Set<Descriptor> READS =
            Set.of(Compare.getDescriptor(), TransactionOperation.Get.getDescriptor());

    /** @param nested the fields with keys in this field's message; empty if this field itself holds keys */
    private record KeyField(FieldDescriptor field, boolean isRead, List<KeyField> nested) {}

    private final List<String> unknownFields = new ArrayList<>();
    private final List<KeyField> keyFields;
    private final boolean namesOneKey;

    /** The field that selects many keys: a {@code KeyRange} or a prefix. Null if requests name each of their keys. */
    private @Nullable FieldDescriptor selection;

    RequestKeys(Descriptor request) {
        keyFields = keyFieldsOf(request, true);
        namesOneKey =
                keyFields.size() == 1 && keyFields.get(0).field().getName().equals("key");
    }

    private List<KeyField> keyFieldsOf(Descriptor type, boolean isRequest) {
        var found = new ArrayList<KeyField>();
        for (FieldDescriptor field : type.getFields()) {
            String name = type.getName() + "." + field.getName();
            boolean isMessage = field.getJavaType() == FieldDescriptor.JavaType.MESSAGE;
            boolean isText = field.getJavaType() == FieldDescriptor.JavaType.BYTE_STRING
                    || field.getJavaType() == FieldDescriptor.JavaType.STRING;
            boolean selects = isMessage
                    ? field.getMessageType().equals(KeyRange.getDescriptor())
                    : isText && field.getName().equals("prefix");
            if (selects && isRequest && selection == null && !field.isRepeated()) {
                selection = field;
            } else if (isMessage) {
                var nested = keyFieldsOf(field.getMessageType(), false);
                if (!nested.isEmpty()) {
                    found.add(new KeyField(field, false, nested));
                }
            } else if (isText && field.getName().equals(field.isRepeated() ? "keys" : "key")) {
                found.add(new KeyField(field, READS.contains(type), List.of()));
            } else if (isText && !NOT_KEYS.contains(name) && !NOT_KEYS.contains(field.getName())) {
                unknownFields.add(name);
            }
        }
        return List.copyOf(found);
    }

    /** Whether a request can use no other keys than those that this class finds. */
    boolean isComplete() {
        return unknownFields.isEmpty() && (selection != null || !keyFields.isEmpty());
    }

    boolean selectsMany() {
        return selection != null;
    }

    /** @throws AccessDenied if the caller lacks the role for a key that the request may use */
    void require(Principal caller, Role role, String table, Message request) {
        if (namesOneKey && request instanceof GetRequest get) {
            // This request is so cheap that reflection would add 4 % to its CPU time.
            caller.require(role, table, get.getKey());
            return;
        }
        if (caller.has(role, table)) {
            return;
        }
        if (selection != null && !isReplaced(selection, request)) {
            KeyPrefixes granted = caller.requireKeys(role, table);
            try {
                caller.require(role, table, spanOf(selection, request).commonPrefix());
            } catch (AccessDenied denied) {
                throw denied.withAdvice("give a prefix that begins with one of " + granted);
            }
        } else if (!namesOneKey) {
            // The request may have no keys, or only keys that it reads.
            caller.requireKeys(role, table);
        }
        requireEach(keyFields, request, caller, role, table);
    }

    private static void requireEach(List<KeyField> fields, Message message, Principal caller, Role role, String table) {
        FieldDescriptor chosen = null;
        for (KeyField key : fields) {
            var field = key.field();
            var oneof = field.getRealContainingOneof();
            if (oneof != null) {
                // Reflection is slow, so ask once for all fields of the oneof.
                boolean isKnown = chosen != null && chosen.getContainingOneof() == oneof;
                chosen = isKnown ? chosen : message.getOneofFieldDescriptor(oneof);
                if (chosen != null && chosen != field) {
                    continue;
                }
            }
            Object content = message.getField(field);
            for (Object value : field.isRepeated() ? (List<?>) content : List.of(content)) {
                if (key.nested().isEmpty()) {
                    caller.require(key.isRead() ? Role.READ_ONLY : role, table, bytesOf(field, value));
                } else {
                    requireEach(key.nested(), (Message) value, caller, role, table);
                }
            }
        }
    }

    /** Whether another field of the same oneof is set. If none is set, all of them count, with their empty values. */
    private static boolean isReplaced(FieldDescriptor field, Message message) {
        var oneof = field.getRealContainingOneof();
        var set = oneof == null ? null : message.getOneofFieldDescriptor(oneof);
        return set != null && set != field;
    }

    /**
     * Limits a scan, count or watch to the caller's keys. That is possible if its range overlaps exactly one granted
     * prefix. Any other request is returned unchanged.
     */
    Message narrowed(Principal caller, String table, Message request) {
        if (selection == null || isReplaced(selection, request)) {
            return request;
        }
        KeySpan span = spanOf(selection, request);
        var overlapping = caller.keys(Role.READ_ONLY, table).list().stream()
                .filter(prefix -> !KeySpan.ofPrefix(prefix).intersection(span).isEmpty())
                .toList();
        if (overlapping.size() != 1 || span.commonPrefix().startsWith(overlapping.get(0))) {
            return request;
        }
        ByteString prefix = overlapping.get(0);
        Object value = switch (selection.getJavaType()) {
            case MESSAGE ->
                rangeOf(selection, request).toBuilder().setPrefix(prefix).build();
            case STRING -> KeyText.write(prefix, prefix.size());
            default -> prefix;
        };
        return request.toBuilder().setField(selection, value).build();
    }

    /** Whether the keys that a request selects share neither a prefix nor a hash tag, so that they may be the whole table. */
    boolean maySelectAll(Message request) {
        return selection == null
                || spanOf(selection, request).commonPrefix().isEmpty()
                        && rangeOf(selection, request).getTag().isEmpty();
    }

    private static KeySpan spanOf(FieldDescriptor selection, Message request) {
        KeyRange range = rangeOf(selection, request);
        return KeySpan.ofPrefix(range.getPrefix()).intersection(new KeySpan(range.getStart(), range.getEnd()));
    }

    private static KeyRange rangeOf(FieldDescriptor selection, Message request) {
        Object value = request.getField(selection);
        return value instanceof Message range
                ? KeyRange.newBuilder().mergeFrom(range).build()
                : KeyRange.newBuilder().setPrefix(bytesOf(selection, value)).build();
    }

    /** The key browser has its keys as text. */
    private static ByteString bytesOf(FieldDescriptor field, Object value) {
        return value instanceof String text ? KeyText.read(text, field.getName()) : (ByteString) value;
    }
}
