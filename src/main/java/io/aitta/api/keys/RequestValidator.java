package io.aitta.api.keys;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.RoutingTable;
import io.aitta.api.TableNames;
import io.aitta.api.TableRoutes;
import io.aitta.api.TableSnapshot;
import io.aitta.common.Feature;
import io.aitta.common.Names;
import io.aitta.kv.leases.LeaseMembers;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.platform.config.LimitSettings;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.v1.Condition;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RequestHeader;
import io.aitta.proto.v1.Session;
import java.util.Locale;
import org.jspecify.annotations.Nullable;

/** Validates requests to the Kv service. Each method throws an {@link ApiException} that names the invalid field. */
public record RequestValidator(LimitSettings limits) {
    private static final int CLIENT_ID_BYTES = 16;

    public void key(ByteString key, String field) {
        if (key.isEmpty()) {
            throw ApiException.inField(ErrorReason.EMPTY_KEY, field, "a key has at least one byte");
        } else if (LeaseKeys.contains(key)) {
            throw ApiException.inField(ErrorReason.MALFORMED_REQUEST, field, LeaseKeys.RESERVED);
        }
        atMost(
                limits.maxKeyBytes(),
                key.size(),
                ErrorReason.KEY_TOO_LARGE,
                field,
                "a key of %,d bytes is more than aitta.limits.key-bytes = %,d");
    }

    /** The maximum value size in bytes, considering both the table's limit and the node's. */
    private int maxValueBytes(TableRoutes table) {
        return table.maxValueBytes(limits);
    }

    /** The table settings that the primary needs to evaluate a request. */
    public TableSettings settings(TableRoutes table) {
        return TableSettings.newBuilder()
                .setDefaultTimeToLiveMillis(table.defaultTimeToLiveMillis())
                .setMaxValueBytes(maxValueBytes(table))
                .setMaxRequestBytes(limits.requestBytes())
                .setSharded(table.isSharded())
                .setClusterVersion(table.clusterVersion())
                .build();
    }

    void value(ByteString value, String field, TableRoutes table) {
        atMost(
                limits.valueBytes(),
                value.size(),
                ErrorReason.VALUE_TOO_LARGE,
                field,
                "a value of %,d bytes is more than aitta.limits.value-bytes = %,d");
        int ofTable = maxValueBytes(table);
        if (value.size() > ofTable) {
            String message = "a value of %,d bytes is more than the table '" + table.name()
                    + "' takes, %,d (its option max-value-bytes)";
            atMost(ofTable, value.size(), ErrorReason.VALUE_TOO_LARGE, field, message);
        }
    }

    void fieldName(ByteString name, String field, TableRoutes table) {
        value(name, field, table);
        atMost(
                limits.nameBytes(),
                name.size(),
                ErrorReason.VALUE_TOO_LARGE,
                field,
                "a name of %,d bytes is more than a quarter of aitta.limits.request-bytes, %,d");
    }

    /** @param millis the time to live in milliseconds, unsigned */
    void timeToLive(long millis, String field) {
        if (millis == 0) {
            throw ApiException.inField(
                    ErrorReason.BAD_TIME_TO_LIVE,
                    field,
                    "a time to live is at least 1 ms; use Persist to remove it, or Delete to remove the key");
        }
    }

    /** @param field the request field that needs the feature, or the method's name if the whole method needs it */
    public void feature(Feature feature, String field, TableRoutes table) {
        if (!feature.isEnabledAt(table.clusterVersion())) {
            throw ApiException.inField(ErrorReason.UPGRADE_NOT_FINALIZED, field, feature.notEnabled("'" + field + "'"));
        }
    }

    /** @param id empty if the write has no lease */
    void lease(String id, String field, Call call) {
        if (id.isEmpty()) {
            return;
        }
        if (!LeaseId.parse(id, field).mayBeOf(call.context().user())) {
            throw ApiException.inField(ErrorReason.LEASE_NOT_FOUND, field, LeaseMembers.NOT_FOUND);
        }
    }

    void condition(Condition condition, String field, TableRoutes table) {
        switch (condition.getKindCase()) {
            case EXISTS, VERSION -> {}
            case VALUE -> value(condition.getValue(), field + ".value", table);
            case KIND_NOT_SET ->
                throw ApiException.inField(
                        ErrorReason.BAD_CONDITION,
                        field,
                        "a condition has one of exists, version and value; this one has none, or one that only"
                                + " a newer release knows");
        }
    }

    /** @param parts the total number of compares and operations */
    void transactionSize(long parts) {
        if (parts == 0) {
            throw ApiException.of(
                    ErrorReason.BAD_TRANSACTION,
                    "the transaction has nothing to compare and nothing to do; it needs at least one compare or"
                            + " operation");
        }
        atMost(
                limits.keysPerRequest(),
                parts,
                ErrorReason.BAD_TRANSACTION,
                "",
                "%,d compares and operations are more than aitta.limits.keys-per-request = %,d");
    }

    /**
     * Returns an encoded operation unchanged.
     *
     * @throws ApiException if it is too large
     */
    public byte[] requireFits(byte[] operation) {
        atMost(
                limits.requestBytes(),
                operation.length,
                ErrorReason.REQUEST_TOO_LARGE,
                "",
                "a request of %,d bytes is more than aitta.limits.request-bytes = %,d");
        return operation;
    }

    /**
     * Returns the acknowledgement level of a write. A write with a session or a request id always uses QUORUM, even if it
     * asks for FAST: the partition may reject either, and a FAST acknowledgement would hide that from the client.
     */
    public Acknowledgement acknowledgement(RequestHeader header) {
        return switch (header.getAcknowledgement()) {
            case ACKNOWLEDGEMENT_UNSPECIFIED, ACKNOWLEDGEMENT_QUORUM -> Acknowledgement.QUORUM;
            case ACKNOWLEDGEMENT_FAST ->
                header.hasSession() || !header.getRequestId().isEmpty() ? Acknowledgement.QUORUM : Acknowledgement.FAST;
            case UNRECOGNIZED ->
                throw ApiException.inField(
                        ErrorReason.BAD_ACKNOWLEDGEMENT,
                        "header.acknowledgement",
                        "this node knows QUORUM and FAST only");
        };
    }

    void count(int keys, String field) {
        atMost(
                limits.keysPerRequest(),
                keys,
                ErrorReason.TOO_MANY_KEYS,
                field,
                "%,d keys are more than aitta.limits.keys-per-request = %,d; send several requests");
    }

    /** @param bytes total size of all keys and values */
    void total(long bytes) {
        atMost(
                limits.requestBytes(),
                bytes,
                ErrorReason.REQUEST_TOO_LARGE,
                "",
                "keys and values of %,d bytes are more than aitta.limits.request-bytes = %,d; send several requests");
    }

    /** Returns the table after checking that clients may write to it and that the header is valid. */
    public TableRoutes writable(String name, RequestHeader header, RoutingTable routing) {
        if (Names.isSystemTable(name)) {
            throw TableNames.isProtected(name);
        }
        TableRoutes table = routing.table(name);
        table.requireInService();
        session(header);
        if (!header.getSnapshot().isEmpty()) {
            throw TableSnapshot.notReadable();
        }
        return table;
    }

    /** Validates the write session in the header of a write, if there is one. */
    private static void session(RequestHeader header) {
        if (!header.hasSession()) {
            return;
        }
        Session session = header.getSession();
        if (session.getClientId().size() != CLIENT_ID_BYTES) {
            throw badSession("client_id", "has " + session.getClientId().size() + " bytes; it must have 16");
        }
        if (session.getSequence() < 1) {
            throw badSession("sequence", "must count up from 1");
        }
        if (session.getAcknowledgedBelow() < 0 || session.getAcknowledgedBelow() > session.getSequence()) {
            throw badSession("acknowledged_below", "cannot be above the sequence of this request");
        }
    }

    /**
     * Returns the stamp by which a partition deduplicates one operation of a request in a write session.
     *
     * @param item the operation's place in its request (zero-based)
     * @return null if the request has no write session
     */
    public static @Nullable SessionStamp stamp(RequestHeader header, int item) {
        if (!header.hasSession()) {
            return null;
        }
        Session session = header.getSession();
        return SessionStamp.newBuilder()
                .setClientId(session.getClientId())
                .setSequence(session.getSequence())
                .setAcknowledgedBelow(session.getAcknowledgedBelow())
                .setStartedMillis(session.getStartedMillis())
                .setItem(item)
                .build();
    }

    private static ApiException badSession(String field, String what) {
        return ApiException.inField(
                ErrorReason.INVALID_SESSION, "header.session." + field, "the session's " + field + " " + what);
    }

    /**
     * @param field empty for the request as a whole
     * @param message has placeholders for {@code actual} and {@code limit}
     */
    private static void atMost(int limit, long actual, ErrorReason reason, String field, String message) {
        if (actual > limit) {
            String text = String.format(Locale.ROOT, message, actual, limit);
            throw (field.isEmpty() ? ApiException.of(reason, text) : ApiException.inField(reason, field, text))
                    .with("limit", Integer.toString(limit));
        }
    }
}
