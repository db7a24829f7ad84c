package io.aitta.api.http;

import com.google.common.io.BaseEncoding;
import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.aitta.api.ApiException;
import io.aitta.api.MemoryBudget.Reservation;
import io.aitta.api.http.ApiRoute.Method;
import io.aitta.common.DurationText;
import io.aitta.common.OutsideText;
import io.aitta.proto.v1.Condition;
import io.aitta.proto.v1.DeleteRequest;
import io.aitta.proto.v1.DeleteResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.GetRequest;
import io.aitta.proto.v1.GetResponse;
import io.aitta.proto.v1.ReadConsistency;
import io.aitta.proto.v1.SetRequest;
import io.aitta.proto.v1.SetResponse;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.apache.pekko.http.javadsl.model.ContentTypes;
import org.apache.pekko.http.javadsl.model.HttpHeader;
import org.apache.pekko.http.javadsl.model.HttpRequest;
import org.apache.pekko.http.javadsl.model.HttpResponse;
import org.apache.pekko.http.javadsl.model.headers.RawHeader;
import org.apache.pekko.japi.Pair;

/**
 * Translates one GET, PUT or DELETE of a key into {@code Kv.Get}, {@code Kv.Set} or {@code Kv.Delete}, and the result
 * back. The body is the value and the ETag is the version. If-Match and If-None-Match (RFC 9110, section 13.1) become
 * the condition of a write, so the partition checks them atomically.
 *
 * <p>Whatever it cannot honor is rejected, never ignored: a mistyped TTL or condition must not become a plain write.
 */
final class KeyCodec implements DataCodec {
    static final String TTL_HEADER = "Aitta-TTL-Millis";
    static final String LEASE_HEADER = "Aitta-Lease";

    /**
     * An optional parameter of a request for a key.
     *
     * @param in where the parameter is sent: {@code query} or {@code header}
     */
    record Parameter(String in, String name, String description) {}

    private static final Parameter TTL =
            new Parameter("query", "ttl", "a duration above zero, such as 500ms, 30s, 1h30m or 7d, or never");
    private static final Parameter CONSISTENCY = new Parameter("query", "consistency", "strong, lease or eventual");
    private static final Parameter MAX_STALENESS =
            new Parameter("query", "max_staleness_millis", "a number of milliseconds above zero");
    private static final Parameter SNAPSHOT = new Parameter(
            "query", "snapshot", "a snapshot in base64, as POST /tables/{table}/snapshots has returned it");
    private static final Parameter LEASE =
            new Parameter("query", "lease", "the id of a lease, as POST /tables/{table}/leases has returned it");
    private static final Parameter KEEP_LEASE =
            new Parameter("query", "keep_lease", "true if the key is to keep the lease that it has, or false");
    static final Parameter IDEMPOTENCY_KEY = new Parameter(
            "header",
            "Idempotency-Key",
            "a unique text, such as a random UUID, with which a retry gets the first outcome");
    private static final Parameter IF_MATCH =
            new Parameter("header", "If-Match", "one version, such as \"7\", or * for any");
    private static final Parameter IF_NONE_MATCH =
            new Parameter("header", "If-None-Match", "* for a missing key or, in a GET, one version such as \"7\"");

    /**
     * Matches an entity tag, which is a key's version. The quotes are optional, because shells remove them. No key has
     * version 0.
     */
    private static final Pattern VERSION = Pattern.compile("(\"?)([1-9][0-9]{0,17})\\1");

    @SuppressWarnings("StaticAssignmentOfThrowable") // It is immutable and has no stack trace.
    private static final ApiException NOT_FOUND = ApiException.of(ErrorReason.KEY_NOT_FOUND, "the key does not exist");

    private final Method method;
    private final String table;
    private final ByteString key;
    private final int maxValueBytes;
    private final HttpRequest request;
    private final Map<String, String> query = new HashMap<>();
    private final Optional<Condition> ifMatch;
    private final Optional<Condition> ifNoneMatch;

    /**
     * @param parameters the decoded query parameters
     * @throws ApiException if a parameter is unknown or repeated, or a header is invalid
     */
    KeyCodec(
            Method method,
            String table,
            ByteString key,
            int maxValueBytes,
            HttpRequest request,
            List<Pair<String, String>> parameters) {
        this.method = method;
        this.table = table;
        this.key = key;
        this.maxValueBytes = maxValueBytes;
        this.request = request;
        parameters.forEach(parameter -> addToQuery(parameter.first(), parameter.second()));
        this.ifMatch = entityTag(IF_MATCH);
        this.ifNoneMatch = entityTag(IF_NONE_MATCH);
        if (ifMatch.isPresent() && ifNoneMatch.isPresent()) {
            throw ApiException.inField(
                    ErrorReason.BAD_CONDITION, IF_MATCH.name, "send either If-Match or If-None-Match, not both");
        }
        if (method != Method.GET && ifNoneMatch.filter(Condition::hasVersion).isPresent()) {
            throw invalid(ErrorReason.BAD_CONDITION, IF_NONE_MATCH);
        }
        for (String name : List.of("Content-Range", "Content-Encoding")) {
            if (header(name).filter(value -> !value.equals("identity")).isPresent()) {
                throw ApiException.inField(
                        ErrorReason.MALFORMED_REQUEST,
                        name,
                        name + " is not supported: the body must be the whole value, as it is to be stored");
            }
        }
    }

    /** The optional parameters that a method accepts. */
    static List<Parameter> parameters(Method method) {
        return switch (method) {
            case GET -> List.of(CONSISTENCY, MAX_STALENESS, SNAPSHOT, IF_MATCH, IF_NONE_MATCH);
            case PUT -> List.of(TTL, LEASE, KEEP_LEASE, IF_MATCH, IF_NONE_MATCH, IDEMPOTENCY_KEY);
            default -> List.of(IF_MATCH, IF_NONE_MATCH, IDEMPOTENCY_KEY);
        };
    }

    private void addToQuery(String name, String value) {
        var known = parameters(method).stream()
                .filter(parameter -> parameter.in.equals("query"))
                .map(Parameter::name)
                .collect(Collectors.toList());
        if (!known.contains(name)) {
            known.add(ApiServer.TIMEOUT);
            String shown = OutsideText.name(name);
            throw ApiException.inField(
                    ErrorReason.BAD_FIELD,
                    shown,
                    method + " has no parameter '" + shown + "'; it accepts: " + String.join(", ", known));
        }
        if (query.put(name, value) != null) {
            throw ApiException.inField(ErrorReason.BAD_FIELD, name, name + " is given twice");
        }
    }

    /**
     * The value of a header; empty if it is absent. Repeated headers are joined with commas (RFC 9110, section 5.3).
     */
    private Optional<String> header(String name) {
        String all = null;
        for (HttpHeader header : request.getHeaders()) {
            if (header.name().equalsIgnoreCase(name)) {
                all = all == null ? header.value() : all + ", " + header.value();
            }
        }
        return Optional.ofNullable(all);
    }

    /**
     * Parses If-Match or If-None-Match into the condition that a matching key fulfills; empty if the header is absent.
     */
    private Optional<Condition> entityTag(Parameter parameter) {
        return header(parameter.name).map(value -> {
            if (value.equals("*")) {
                return Condition.newBuilder().setExists(true).build();
            }
            Matcher version = VERSION.matcher(value);
            if (!version.matches()) {
                throw invalid(ErrorReason.BAD_CONDITION, parameter);
            }
            return Condition.newBuilder()
                    .setVersion(Long.parseLong(version.group(2)))
                    .build();
        });
    }

    @Override
    public int maxBodyBytes() {
        return maxValueBytes;
    }

    @Override
    public ApiException bodyTooLarge() {
        return ApiException.inField(
                ErrorReason.VALUE_TOO_LARGE,
                "value",
                "the value is larger than aitta.limits.value-bytes = " + maxValueBytes);
    }

    @Override
    public Message request(ByteString body, Reservation memory) {
        if (method == Method.PUT) {
            var set = SetRequest.newBuilder().setTable(table).setKey(key).setValue(body);
            value(TTL).map(KeyCodec::ttlMillis).ifPresent(set::setTimeToLiveMillis);
            value(LEASE).map(KeyCodec::lease).ifPresent(set::setLease);
            value(KEEP_LEASE).map(KeyCodec::keepsLease).ifPresent(set::setKeepLease);
            condition().ifPresent(set::setCondition);
            return set.build();
        }
        if (!body.isEmpty()) {
            throw ApiException.of(ErrorReason.MALFORMED_REQUEST, method + " takes no body; use PUT to store a value");
        }
        if (method == Method.DELETE) {
            var delete = DeleteRequest.newBuilder().setTable(table).setKey(key);
            condition().ifPresent(delete::setCondition);
            return delete.build();
        }
        var get = GetRequest.newBuilder().setTable(table).setKey(key);
        value(CONSISTENCY).map(KeyCodec::consistency).ifPresent(get::setConsistency);
        value(MAX_STALENESS).map(KeyCodec::stalenessMillis).ifPresent(get::setMaxStalenessMillis);
        value(SNAPSHOT)
                .map(KeyCodec::snapshot)
                .ifPresent(snapshot -> get.getHeaderBuilder().setSnapshot(snapshot));
        return get.build();
    }

    private Optional<String> value(Parameter parameter) {
        return Optional.ofNullable(query.get(parameter.name));
    }

    private Optional<Condition> condition() {
        return ifNoneMatch
                .map(any -> Condition.newBuilder().setExists(false).build())
                .or(() -> ifMatch);
    }

    /**
     * Parses the {@code ttl} parameter. The gRPC request encodes "never expires" as 0, so a duration of zero is
     * rejected: a TTL that a client has computed down to 0 must not make the key permanent.
     */
    private static long ttlMillis(String text) {
        return text.equals("never")
                ? 0
                : DurationText.parseMillis(text)
                        .filter(millis -> millis > 0)
                        .orElseThrow(() -> invalid(ErrorReason.BAD_TIME_TO_LIVE, TTL));
    }

    /**
     * Parses the {@code consistency} parameter. Session consistency is not offered, because HTTP requests carry no log
     * positions.
     */
    private static ReadConsistency consistency(String text) {
        return switch (text.toLowerCase(Locale.ROOT)) {
            case "strong" -> ReadConsistency.READ_CONSISTENCY_STRONG;
            case "lease" -> ReadConsistency.READ_CONSISTENCY_LEASE;
            case "eventual" -> ReadConsistency.READ_CONSISTENCY_EVENTUAL;
            default -> throw invalid(ErrorReason.BAD_CONSISTENCY, CONSISTENCY);
        };
    }

    private static long stalenessMillis(String text) {
        if (!text.matches("[1-9][0-9]{0,17}")) {
            throw invalid(ErrorReason.BAD_CONSISTENCY, MAX_STALENESS);
        }
        return Long.parseLong(text);
    }

    /** An empty parameter, such as an unset variable of a shell, must not write a key that never vanishes. */
    private static String lease(String text) {
        if (text.isEmpty()) {
            throw invalid(ErrorReason.BAD_LEASE, LEASE);
        }
        return text;
    }

    private static boolean keepsLease(String text) {
        return switch (text) {
            case "true" -> true;
            case "false" -> false;
            default -> throw invalid(ErrorReason.BAD_LEASE, KEEP_LEASE);
        };
    }

    /** Accepts both alphabets of base64. A plus sign that was not percent-encoded arrives as a space. */
    private static ByteString snapshot(String text) {
        String standard = text.replace(' ', '+').replace('-', '+').replace('_', '/');
        if (standard.replace("=", "").isEmpty() || !BaseEncoding.base64().canDecode(standard)) {
            throw invalid(ErrorReason.BAD_SNAPSHOT, SNAPSHOT);
        }
        return ByteString.copyFrom(BaseEncoding.base64().decode(standard));
    }

    private static ApiException invalid(ErrorReason reason, Parameter parameter) {
        return ApiException.inField(reason, parameter.name, parameter.name + " must be " + parameter.description);
    }

    @Override
    public HttpResponse response(Message result, Reservation memory) {
        if (result instanceof SetResponse set) {
            return set.getApplied()
                    ? withVersion(ApiServer.response(204), set.getVersion())
                    : conditionFailed(set.getVersion());
        }
        if (result instanceof DeleteResponse delete) {
            if (!delete.getApplied()) {
                return conditionFailed(delete.getVersion());
            }
            return delete.getExisted() ? ApiServer.response(204) : ApiServer.response(NOT_FOUND);
        }
        return valueResponse((GetResponse) result);
    }

    private HttpResponse valueResponse(GetResponse get) {
        if (!get.getFound()) {
            return ApiServer.response(NOT_FOUND);
        }
        long version = get.getVersion();
        if (ifMatch.isPresent() && !matches(ifMatch.get(), version)) {
            return conditionFailed(version);
        }
        HttpResponse response = ifNoneMatch.isPresent() && matches(ifNoneMatch.get(), version)
                ? ApiServer.response(304)
                // Always this content type, so that a browser never renders a value.
                : ApiServer.response(200)
                        .withEntity(
                                ContentTypes.APPLICATION_OCTET_STREAM,
                                get.getValue().toByteArray());
        if (get.hasRemainingMillis()) {
            response = response.addHeader(RawHeader.create(TTL_HEADER, Long.toString(get.getRemainingMillis())));
        }
        if (!get.getLease().isEmpty()) {
            response = response.addHeader(RawHeader.create(LEASE_HEADER, get.getLease()));
        }
        return withVersion(response, version);
    }

    private static boolean matches(Condition tag, long version) {
        return tag.getExists() || tag.getVersion() == version;
    }

    /** @param version the current version of the key; 0 if it does not exist */
    private static HttpResponse conditionFailed(long version) {
        String state = version == 0 ? "does not exist" : "has version " + version;
        var response = ApiServer.response(
                ApiException.of(ErrorReason.CONDITION_FAILED, "the condition does not hold: the key " + state));
        return version == 0 ? response : withVersion(response, version);
    }

    private static HttpResponse withVersion(HttpResponse response, long version) {
        return response.addHeader(RawHeader.create("ETag", "\"" + version + "\""));
    }
}
