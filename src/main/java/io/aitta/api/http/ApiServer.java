package io.aitta.api.http;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.google.common.base.CharMatcher;
import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import com.google.protobuf.util.JsonFormat;
import io.aitta.api.AdmissionControl;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.MemoryBudget.Account;
import io.aitta.api.RequestContext;
import io.aitta.api.RequestIds;
import io.aitta.api.RequestRecorder;
import io.aitta.api.http.HttpGuard.RequestedAction;
import io.aitta.api.http.HttpGuard.RequiredPermission;
import io.aitta.platform.metrics.RequestMetrics;
import io.aitta.platform.metrics.RequestMetrics.Kind;
import io.aitta.platform.security.AccessDenied;
import io.aitta.platform.security.AuditLog;
import io.aitta.platform.security.Principal;
import io.aitta.proto.v1.ApiError;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RequestHeader;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.pekko.http.javadsl.model.ContentTypes;
import org.apache.pekko.http.javadsl.model.HttpMethods;
import org.apache.pekko.http.javadsl.model.HttpRequest;
import org.apache.pekko.http.javadsl.model.HttpResponse;
import org.apache.pekko.http.javadsl.model.MediaTypes;
import org.apache.pekko.http.javadsl.model.headers.RawHeader;
import org.apache.pekko.http.javadsl.model.headers.RawRequestURI;
import org.apache.pekko.http.javadsl.model.headers.TimeoutAccess;
import org.apache.pekko.japi.Pair;
import org.apache.pekko.stream.Materializer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Handles HTTP requests under {@code /aitta/v1}. It converts each request to the message of its route, and the response
 * or the error ({@link ApiException}) to JSON. The JSON uses the field names of the .proto file and includes fields
 * with default values. 64-bit numbers are strings, as usual in protobuf's JSON.
 *
 * <p>Requests for a key carry raw bytes ({@link KeyCodec}). Like those at the other ports, they and the other requests for data pass
 * {@link AdmissionControl} and are counted in the metrics. Administration is exempt, so that it works on an overloaded
 * node. Thread-safe.
 */
final class ApiServer {
    static final String PREFIX = "/aitta/v1";
    /** The query parameter for the deadline, which every route has. */
    static final String TIMEOUT = "timeout_millis";

    static final int MAX_BODY_BYTES = 64 << 10;
    static final Duration MAX_TIMEOUT = Duration.ofSeconds(60);

    @SuppressWarnings("StaticAssignmentOfThrowable") // It is immutable and has no stack trace.
    private static final ApiException BODY_TOO_LARGE =
            ApiException.of(ErrorReason.REQUEST_TOO_LARGE, "the body is larger than " + MAX_BODY_BYTES + " bytes");

    @SuppressWarnings("StaticAssignmentOfThrowable") // It is immutable and has no stack trace.
    private static final ApiException TIMED_OUT = ApiException.outcomeUnknown(
            "this node did not complete the request in time; its disk may be stalled", true);
    /** Matches the parts of a request target other than its path. Proxy clients also send the scheme and host. */
    private static final Pattern ORIGIN_AND_QUERY = Pattern.compile("^[^/]*://[^/]*|\\?.*");

    private static final Logger LOG = LoggerFactory.getLogger(ApiServer.class);
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final JsonFormat.Printer PRINTER = JsonFormat.printer()
            .preservingProtoFieldNames()
            .includingDefaultValueFields()
            .omittingInsignificantWhitespace();

    private final List<ApiRoute> routes;
    private final String openApi;
    private final Supplier<Duration> defaultTimeout;
    private final RequestBodies bodies;
    private final AdmissionControl admission;
    private final RequestRecorder recorder;
    /** The request metrics of the routes that read or write data, by route name. */
    private final Map<String, RequestMetrics.Operation> operations;

    /**
     * A response, with the details for the audit log.
     *
     * @param parsed the request; empty if it could not be read or there was none
     * @param outcome {@code done}, or the reason for the error
     * @param denial present if the request has passed the guard, but its caller lacks a grant for its keys or its body
     */
    record Responded(HttpResponse response, Optional<Message> parsed, String outcome, Optional<AccessDenied> denial) {
        Responded(HttpResponse response, Optional<Message> parsed, String outcome) {
            this(response, parsed, outcome, Optional.empty());
        }
    }

    private record Found(ApiRoute route, List<ByteString> variables) {
        ByteString variable(String name) {
            return variables.get(route.variables().indexOf(name));
        }

        List<String> texts() {
            return variables.stream().map(ByteString::toStringUtf8).toList();
        }
    }

    ApiServer(HttpServer.Services services, Materializer materializer) {
        this.routes = List.copyOf(services.routes());
        this.openApi = OpenApi.of(routes).toString();
        this.defaultTimeout = services.defaultTimeout();
        this.bodies = new RequestBodies(materializer);
        this.admission = services.admission();
        this.recorder = services.recorder();
        this.operations = routes.stream()
                .filter(ApiRoute::isForData)
                .collect(Collectors.toMap(
                        ApiRoute::name,
                        route -> recorder.operation(
                                "http_" + route.name().toLowerCase(Locale.ROOT),
                                route.need() == RequiredPermission.WRITE_DATA ? Kind.WRITE : Kind.READ)));
    }

    static boolean isForApi(HttpRequest request) {
        String path = request.getUri().path();
        return path.equals(PREFIX) || path.startsWith(PREFIX + "/");
    }

    /** The permission that a request requires. Requests that match no route require any token. */
    RequestedAction wanted(HttpRequest request) {
        return routeOf(request)
                .map(found -> new RequestedAction(found.route.need(), found.route.name(), beforeBody(found, request)))
                .orElseGet(() -> new RequestedAction(
                        RequiredPermission.READ, request.getUri().path(), Principal::requireKnown));
    }

    private static Consumer<Principal> beforeBody(Found found, HttpRequest request) {
        String field = found.route.table();
        boolean isInPath = found.route.variables().contains(field);
        if (!isInPath && !field.isEmpty() && found.route.method() != ApiRoute.Method.GET) {
            // The table is in the body.
            return Principal::requireKnown;
        }
        String table = isInPath
                ? found.variable(field).toStringUtf8()
                : field.isEmpty() ? "" : request.getUri().query().getOrElse(field, "");
        return caller -> found.route.permission().requireTable(caller, table);
    }

    private static Call byCaller(Call call, HttpRequest request) {
        return call.by(request.getAttribute(AdminRoutes.VERDICT).orElseThrow().caller());
    }

    /**
     * Handles an authorized request. The stage never fails: errors become responses.
     *
     * @param account the memory account of the request's connection
     */
    CompletionStage<Responded> handle(HttpRequest request, Account account) {
        if (isForDocument(request)) {
            return bodies.discard(request).thenApply(discarded -> done(Optional.empty(), openApi));
        }
        // Replace Pekko HTTP's response to a request timeout. Its 503 would tell the client that nothing has happened,
        // but the outcome is unknown.
        request.getHeader(TimeoutAccess.class)
                .ifPresent(header -> header.timeoutAccess().updateHandler(late -> response(TIMED_OUT)));
        try {
            Found found = routeOf(request).orElseThrow(() -> noRoute(request));
            return found.route.isForData() ? handleData(found, request, account) : handleJson(found, request);
        } catch (RuntimeException failure) {
            return reject(request, toApiException(failure));
        }
    }

    /**
     * Responds with an error to a request whose body has not been read yet. The path need not belong to the API. The
     * stage never fails.
     */
    CompletionStage<Responded> reject(HttpRequest request, ApiException error) {
        routeOf(request)
                .filter(found -> found.route.isForData())
                .ifPresent(found -> recorder.failed(context(found, request), error));
        return bodies.discard(request).thenApply(discarded -> failed(Optional.empty(), error));
    }

    /** @throws ApiException if the request is rejected before its body is read */
    private CompletionStage<Responded> handleJson(Found found, HttpRequest request) {
        Duration timeout = timeout(request);
        requireJson(request);
        if (found.route.method() != ApiRoute.Method.GET
                && request.getHeader(KeyCodec.IDEMPOTENCY_KEY.name()).isPresent()) {
            throw needlessIdempotencyKey();
        }
        return bodies.read(request, MAX_BODY_BYTES, timeout, BODY_TOO_LARGE)
                .thenApply(body ->
                        RequestReader.read(found.route, found.texts(), parameters(request), body.toStringUtf8()))
                .thenCompose(message -> CompletableFuture.completedFuture(message)
                        .thenCompose(parsed -> found.route.respond(
                                parsed, byCaller(Call.ofOtherPort(deadlineNanos(timeout)), request)))
                        .thenApply(reply -> done(Optional.of(message), json(reply)))
                        .exceptionally(failure -> failed(Optional.of(message), failure)))
                .exceptionally(failure -> failed(Optional.empty(), failure));
    }

    private static ApiException needlessIdempotencyKey() {
        return ApiException.inField(
                ErrorReason.BAD_REQUEST_ID,
                KeyCodec.IDEMPOTENCY_KEY.name(),
                "only writes of keys and transactions remember an Idempotency-Key; send this request without it");
    }

    private static void requireJson(HttpRequest request) {
        if (!request.entity().isKnownEmpty()
                && !request.entity().getContentType().mediaType().equals(MediaTypes.APPLICATION_JSON)) {
            throw ApiException.of(
                    ErrorReason.NOT_JSON,
                    "the body must be JSON: send it with Content-Type: application/json (curl --json)");
        }
    }

    private DataCodec codec(Found found, HttpRequest request) {
        if (!found.route.isForKey()) {
            requireJson(request);
            return new JsonCodec(found.route, found.texts(), parameters(request));
        }
        String table = found.variable("table").toStringUtf8();
        int maxBytes = admission.limits().valueBytes();
        return new KeyCodec(found.route.method(), table, found.variable("key"), maxBytes, request, parameters(request));
    }

    /** @throws ApiException if the request is rejected before its body is read */
    private CompletionStage<Responded> handleData(Found found, HttpRequest request, Account account) {
        Duration timeout = timeout(request);
        RequestContext context = context(found, request);
        var codec = codec(found, request);
        int maxBytes = codec.maxBodyBytes();
        var ticket = found.route.permission().keepsHolders() ? admission.holderRequest() : admission.request();
        // An upload gets a memory account of its own. If the budget evicts it, the connection survives and the client
        // gets status 429, which tells it that nothing was written.
        var upload = admission.memory().open("the HTTP upload from " + AuditLog.from(request), 0);
        upload.authenticated();
        var memory = upload.reserve();
        memory.add(Math.min(request.entity().getContentLengthOption().orElse(maxBytes), maxBytes));
        return bodies.read(request, maxBytes, timeout, codec.bodyTooLarge(), upload.evicted())
                .thenApply(body -> withIdempotencyKey(codec.request(body, memory), request))
                .thenCompose(message -> {
                    context.addBytes(message.getSerializedSize());
                    return found.route.respond(message, byCaller(new Call(deadlineNanos(timeout), context), request));
                })
                .thenApply(result -> {
                    context.addBytes(result.getSerializedSize());
                    try {
                        var response = codec.response(result, memory);
                        upload.close();
                        return ValueDownload.charged(request, response, account);
                    } catch (ApiException noMemory) {
                        // The status 429 would tell the client that nothing was written.
                        throw found.route.need() == RequiredPermission.WRITE_DATA
                                ? ApiException.outcomeUnknown("the node had no memory for the response", false)
                                : noMemory;
                    }
                })
                .handle((response, failure) -> {
                    ticket.close();
                    if (failure != null) {
                        upload.close();
                        ApiException error = toApiException(failure);
                        recorder.failed(context, error);
                        return failed(Optional.empty(), cause(failure) instanceof AccessDenied ? failure : error);
                    }
                    recorder.done(context);
                    return new Responded(response, Optional.empty(), "done");
                });
    }

    /** Makes the header Idempotency-Key the request id. Its quotes, which the IETF's draft requires, are optional. */
    private static Message withIdempotencyKey(Message message, HttpRequest request) {
        var given = request.getHeader(KeyCodec.IDEMPOTENCY_KEY.name());
        if (given.isEmpty()) {
            return message;
        }
        String id = CharMatcher.is('"').trimFrom(given.get().value());
        if (id.isEmpty()) {
            throw ApiException.inField(
                    ErrorReason.BAD_REQUEST_ID,
                    KeyCodec.IDEMPOTENCY_KEY.name(),
                    "Idempotency-Key must be " + KeyCodec.IDEMPOTENCY_KEY.description());
        }
        var field = message.getDescriptorForType().findFieldByName("header");
        if (field == null) {
            throw needlessIdempotencyKey();
        }
        var header = RequestHeader.newBuilder().mergeFrom((Message) message.getField(field));
        return message.toBuilder()
                .setField(field, header.setRequestId(id).build())
                .build();
    }

    private RequestContext context(Found found, HttpRequest request) {
        var context = new RequestContext(operations.get(found.route.name()), RequestIds.of(request), System.nanoTime());
        context.setTable(found.variable("table").toStringUtf8());
        context.setClient(AuditLog.from(request), "");
        request.getHeader(Call.PROCESS_HEADER).ifPresent(header -> context.setProcess(header.value()));
        request.getAttribute(AdminRoutes.VERDICT)
                .map(HttpGuard.Verdict::who)
                .filter(user -> !user.equals(HttpGuard.UNKNOWN_CALLER))
                .ifPresent(context::setUser);
        return context;
    }

    private static Responded done(Optional<Message> parsed, String json) {
        return new Responded(response(200, json), parsed, "done");
    }

    private Responded failed(Optional<Message> parsed, Throwable failure) {
        var error = toApiException(failure);
        var denial = cause(failure) instanceof AccessDenied denied ? denied : null;
        return new Responded(response(error), parsed, error.reason().name(), Optional.ofNullable(denial));
    }

    private static boolean isForDocument(HttpRequest request) {
        return request.getUri().path().equals(PREFIX + OpenApi.PATH)
                && request.method().value().equals("GET");
    }

    private Optional<Found> routeOf(HttpRequest request) {
        // Route HEAD like GET. Pekko HTTP drops the body of the response.
        String method = request.method().equals(HttpMethods.HEAD)
                ? "GET"
                : request.method().value();
        return routesAt(request)
                .filter(found -> found.route.method().name().equals(method))
                .findFirst();
    }

    private ApiException noRoute(HttpRequest request) {
        String methods =
                routesAt(request).map(found -> found.route.method().name()).collect(Collectors.joining(" or "));
        return methods.isEmpty()
                ? ApiException.of(
                        ErrorReason.PATH_UNKNOWN,
                        "there is nothing at this path; " + PREFIX + "/openapi.json describes all paths")
                : ApiException.of(
                        ErrorReason.METHOD_UNKNOWN,
                        "this path accepts " + methods + ", not "
                                + request.method().value());
    }

    /** The routes that match the request's path, regardless of method. */
    private Stream<Found> routesAt(HttpRequest request) {
        if (!isForApi(request)) {
            return Stream.empty();
        }
        List<ByteString> segments = segments(request);
        return routes.stream().flatMap(route -> route.match(segments).map(values -> new Found(route, values)).stream());
    }

    /**
     * The percent-decoded segments of the path below {@link #PREFIX}. They come from the request line, because the
     * parsed URI replaces bytes that are not UTF-8, which would map different keys to one.
     */
    private static List<ByteString> segments(HttpRequest request) {
        String target = request.getHeader(RawRequestURI.class).orElseThrow().uri();
        String path = ORIGIN_AND_QUERY.matcher(target).replaceAll("");
        return Arrays.stream(path.split("/", -1))
                .skip(PREFIX.split("/").length)
                // URLDecoder is meant for forms and would turn a plus into a space, so escape it first. ISO 8859-1 maps
                // each byte to one character.
                .map(segment -> URLDecoder.decode(segment.replace("+", "%2B"), StandardCharsets.ISO_8859_1))
                .map(segment -> ByteString.copyFrom(segment, StandardCharsets.ISO_8859_1))
                .toList();
    }

    /** The query parameters other than {@link #TIMEOUT}, decoded. */
    private static List<Pair<String, String>> parameters(HttpRequest request) {
        return request.getUri().query().toList().stream()
                .filter(parameter -> !parameter.first().equals(TIMEOUT))
                .toList();
    }

    private static long deadlineNanos(Duration timeout) {
        return System.nanoTime() + timeout.toNanos();
    }

    private Duration timeout(HttpRequest request) {
        var timeouts = request.getUri().query().toList().stream()
                .filter(parameter -> parameter.first().equals(TIMEOUT))
                .map(Pair::second)
                .toList();
        if (timeouts.isEmpty()) {
            return defaultTimeout.get();
        }
        if (timeouts.size() > 1
                || !timeouts.get(0).matches("[1-9][0-9]{0,4}")
                || Integer.parseInt(timeouts.get(0)) > MAX_TIMEOUT.toMillis()) {
            throw ApiException.inField(
                    ErrorReason.BAD_DEADLINE,
                    TIMEOUT,
                    TIMEOUT + " must be given once, as 1 to " + MAX_TIMEOUT.toMillis() + " milliseconds");
        }
        return Duration.ofMillis(Integer.parseInt(timeouts.get(0)));
    }

    private static Throwable cause(Throwable failure) {
        Throwable cause = failure;
        while (cause instanceof CompletionException && cause.getCause() != null) {
            cause = cause.getCause();
        }
        return cause;
    }

    private ApiException toApiException(Throwable failure) {
        Throwable cause = cause(failure);
        if (cause instanceof ApiException || cause instanceof AccessDenied) {
            return ApiException.of(cause);
        }
        LOG.error("a request to the HTTP port failed with an unexpected error", cause);
        return ApiException.of(ErrorReason.INTERNAL, "this node failed to handle the request; its log tells why");
    }

    static HttpResponse response(ApiException error) {
        int status = status(error);
        var body = ApiError.newBuilder()
                .setCode(error.code().name())
                .setReason(error.reason().name())
                .setMessage(error.message())
                .setField(error.field().orElse(""))
                .setRetryMillis(error.retryMillis());
        HttpResponse response = response(status, json(body.build()));
        if (status == 401) {
            // This makes a browser ask for a user and a password. The password is the token.
            response = response.addHeader(
                    RawHeader.create("WWW-Authenticate", "Basic realm=\"aitta: a token as password\""));
        }
        return error.retryMillis() == 0
                ? response
                : response.addHeader(RawHeader.create(
                        "Retry-After", Long.toString(TimeUnit.MILLISECONDS.toSeconds(error.retryMillis() + 999L))));
    }

    /**
     * The HTTP status of an error, as google.rpc.Code defines it for a gRPC code. Only FAILED_PRECONDITION becomes 409
     * instead of 400, and errors of HTTP itself have a status that no gRPC code has. Clients can tell by the status
     * alone whether a write may have been applied: only after 504 (outcome unknown) and 500 (a bug).
     */
    static int status(ApiException error) {
        return switch (error.reason()) {
            case METHOD_UNKNOWN -> 405;
            case BODY_TIMEOUT -> 408;
            case CONDITION_FAILED -> 412;
            case REQUEST_TOO_LARGE, REQUEST_TOO_SLOW, RESPONSE_TOO_LARGE, VALUE_TOO_LARGE -> 413;
            case NOT_JSON -> 415;
            case OUTCOME_UNKNOWN -> 504;
            default ->
                switch (error.code()) {
                    case OK -> 200;
                    case INVALID_ARGUMENT, OUT_OF_RANGE -> 400;
                    case UNAUTHENTICATED -> 401;
                    case PERMISSION_DENIED -> 403;
                    case NOT_FOUND -> 404;
                    case ALREADY_EXISTS, ABORTED, FAILED_PRECONDITION -> 409;
                    case RESOURCE_EXHAUSTED -> 429;
                    case CANCELLED -> 499;
                    case UNIMPLEMENTED -> 501;
                    case UNAVAILABLE, DEADLINE_EXCEEDED -> 503;
                    default -> 500;
                };
        };
    }

    static HttpResponse response(int status, String json) {
        return response(status).withEntity(ContentTypes.APPLICATION_JSON, json + "\n");
    }

    /**
     * A response without a body. Its headers keep browsers from caching, rendering or embedding it: a stored value is
     * untrusted content on the origin of the dashboard.
     */
    static HttpResponse response(int status) {
        return HttpResponse.create()
                .withStatus(status)
                .addHeader(RawHeader.create("Cache-Control", "no-store"))
                .addHeader(RawHeader.create("X-Content-Type-Options", "nosniff"))
                .addHeader(RawHeader.create("Content-Security-Policy", "default-src 'none'; sandbox"))
                .addHeader(RawHeader.create("Cross-Origin-Resource-Policy", "same-origin"));
    }

    static String json(Message message) {
        try {
            String json = PRINTER.print(message);
            // The printer escapes characters for HTML. Undo that, to keep the text readable.
            return json.contains("\\u00") ? JSON.readTree(json).toString() : json;
        } catch (InvalidProtocolBufferException | JsonProcessingException e) {
            throw new IllegalStateException("a message cannot be written as JSON", e);
        }
    }
}
