package io.aitta.api.grpc;

import com.google.common.collect.Iterables;
import com.google.protobuf.ByteString;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Message;
import io.aitta.api.scan.KeyText;
import io.aitta.common.keys.KeyPrefixes;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.TaggedSpan;
import io.aitta.platform.security.AccessDenied;
import io.aitta.platform.security.Principal;
import io.aitta.platform.security.Role;
import io.aitta.proto.v1.Compare;
import io.aitta.proto.v1.DescribeLeaseRequest;
import io.aitta.proto.v1.GetRequest;
import io.aitta.proto.v1.GrantLeaseRequest;
import io.aitta.proto.v1.KeepAliveRequest;
import io.aitta.proto.v1.KeyRange;
import io.aitta.proto.v1.RangeCondition;
import io.aitta.proto.v1.RevokeLeaseRequest;
import io.aitta.proto.v1.TransactionOperation;
import io.aitta.proto.v1.TransactionRequest;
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
            "RangeCondition.digest",
            "Session.client_id",
            "HashField.name",
            "CollectionElement.items",
            "GrantLeaseRequest.request_id",
            "GrantLeaseRequest.beside",
            "GrantLeaseRequest.holder",
            "RenewAllRequest.leases",
            "DescribeLeaseRequest.cursor",
            "ListLocksRequest.cursor",
            "DescribeLockRequest.cursor",
            "Claim.id",
            "Claim.holder",
            "ScanRequest.cursor",
            "WatchRequest.token",
            "ReadPartitionRequest.cursor",
            "BrowseKeysRequest.after",
            "BrowseElementsRequest.after");

    /** The parts of a write that only read their key or their range. */
    private static final Set<Descriptor> READS = Set.of(
            Compare.getDescriptor(),
            RangeCondition.getDescriptor(),
            TransactionOperation.Get.getDescriptor(),
            TransactionOperation.Scan.getDescriptor(),
            TransactionOperation.Count.getDescriptor());

    /** The requests that name no key. A lease serves only the user who has taken it, so it has only that user's keys. A description leaves out the others. */
    private static final Set<Descriptor> WITHOUT_KEYS = Set.of(
            GrantLeaseRequest.getDescriptor(),
            KeepAliveRequest.getDescriptor(),
            RevokeLeaseRequest.getDescriptor(),
            DescribeLeaseRequest.getDescriptor());

    private static final FieldDescriptor COMPARED_RANGE =
            Compare.getDescriptor().findFieldByNumber(Compare.RANGE_CONDITION_FIELD_NUMBER);

    /** @param nested the fields with keys in this field's message; empty if this field itself holds keys or a range */
    private record KeyField(FieldDescriptor field, boolean isRead, List<KeyField> nested) {}

    private final List<String> unknownFields = new ArrayList<>();
    private final List<KeyField> keyFields;
    private final boolean namesOneKey;
    private final boolean needsNoKey;

    /** The field that selects many keys: a {@code KeyRange} or a prefix. Null if requests name each of their keys. */
    private @Nullable FieldDescriptor selection;

    RequestKeys(Descriptor request) {
        keyFields = keyFieldsOf(request, true);
        needsNoKey = WITHOUT_KEYS.contains(request);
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
            } else if (selects && isMessage) {
                found.add(new KeyField(field, READS.contains(type), List.of()));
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
        return unknownFields.isEmpty() && (selection != null || !keyFields.isEmpty() || needsNoKey);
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
            requireSpan(spanOf(selection, request), caller, role, table);
        } else if (!namesOneKey) {
            // The request may have no keys, or only keys that it reads.
            caller.requireKeys(role, table);
        }
        requireEach(keyFields, request, caller, role, table);
    }

    private static void requireSpan(KeySpan span, Principal caller, Role role, String table) {
        KeyPrefixes granted = caller.requireKeys(role, table);
        try {
            caller.require(role, table, span.commonPrefix());
        } catch (AccessDenied denied) {
            throw denied.withAdvice("give a prefix that begins with one of " + granted);
        }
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
            if (isUnusedInCompare(field, message)) {
                continue;
            }
            Object content = message.getField(field);
            for (Object value : field.isRepeated() ? (List<?>) content : List.of(content)) {
                Role needed = key.isRead() ? Role.READ_ONLY : role;
                if (!key.nested().isEmpty()) {
                    requireEach(key.nested(), (Message) value, caller, role, table);
                } else if (value instanceof Message range) {
                    requireSpan(TaggedSpan.of(typed(range)).span(), caller, needed, table);
                } else {
                    caller.require(needed, table, bytesOf(field, value));
                }
            }
        }
    }

    /** A compare has a key or a range condition. If it has neither, its empty key counts. */
    private static boolean isUnusedInCompare(FieldDescriptor field, Message message) {
        return field.getContainingType().equals(Compare.getDescriptor())
                && !message.hasField(field)
                && (field.equals(COMPARED_RANGE) || message.hasField(COMPARED_RANGE));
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

    /** Whether the keys that a request selects may be the whole table. */
    boolean maySelectAll(Message request) {
        return selection == null || mayBeAll(rangeOf(selection, request));
    }

    /** Whether a request is a transaction that deletes a range which may be the whole table. */
    static boolean mayDeleteAll(Message request) {
        if (!request.getDescriptorForType().equals(TransactionRequest.getDescriptor())) {
            return false;
        }
        var transaction = request instanceof TransactionRequest generated
                ? generated
                : TransactionRequest.newBuilder().mergeFrom(request).build();
        return Iterables.any(
                Iterables.concat(transaction.getThenOperationsList(), transaction.getElseOperationsList()),
                operation -> operation.hasDeleteRange()
                        && mayBeAll(operation.getDeleteRange().getRange()));
    }

    /** Whether the keys of a range share neither a prefix nor a hash tag. */
    private static boolean mayBeAll(KeyRange range) {
        return TaggedSpan.of(range).span().commonPrefix().isEmpty()
                && range.getTag().isEmpty();
    }

    private static KeySpan spanOf(FieldDescriptor selection, Message request) {
        return TaggedSpan.of(rangeOf(selection, request)).span();
    }

    private static KeyRange rangeOf(FieldDescriptor selection, Message request) {
        Object value = request.getField(selection);
        return value instanceof Message range
                ? typed(range)
                : KeyRange.newBuilder().setPrefix(bytesOf(selection, value)).build();
    }

    private static KeyRange typed(Message range) {
        return KeyRange.newBuilder().mergeFrom(range).build();
    }

    /** The key browser has its keys as text. */
    private static ByteString bytesOf(FieldDescriptor field, Object value) {
        return value instanceof String text ? KeyText.read(text, field.getName()) : (ByteString) value;
    }
}
