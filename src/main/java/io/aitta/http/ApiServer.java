package io.aitta.http;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import com.google.protobuf.util.JsonFormat;
import io.aitta.gateway.ErrorReason;
import io.aitta.gateway.Problem;
import io.aitta.http.HttpGuard.Need;
import io.aitta.http.HttpGuard.Wanted;
import io.aitta.proto.v1.ApiError;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.Collectors;
import org.apache.pekko.http.javadsl.model.ContentTypes;
import org.apache.pekko.http.javadsl.model.HttpEntity;
import org.apache.pekko.http.javadsl.model.HttpRequest;
import org.apache.pekko.http.javadsl.model.HttpResponse;
import org.apache.pekko.http.javadsl.model.MediaTypes;
import org.apache.pekko.http.javadsl.model.headers.RawHeader;
import org.apache.pekko.http.scaladsl.model.EntityStreamException;
import org.apache.pekko.http.scaladsl.model.EntityStreamSizeException;
import org.apache.pekko.japi.Pair;
import org.apache.pekko.stream.Materializer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Answers HTTP requests under {@code /aitta/v1}. It converts each request to the message of its route, and the answer
 * or the error ({@link Problem}) to JSON. The JSON uses the field names of the .proto file and includes fields with
 * default values. 64-bit numbers are strings, as usual in protobuf's JSON. Thread-safe.
 */
final class ApiServer {
    static final String PREFIX = "/aitta/v1";
    /** The query parameter for the deadline, which every route has. */
    static final String TIMEOUT = "timeout_millis";

    static final int MAX_BODY_BYTES = 64 << 10;
    static final Duration MAX_TIMEOUT = Duration.ofSeconds(60);
    private static final Duration BODY_TIMEOUT = Duration.ofSeconds(5);
    private static final Problem BODY_LATE = Problem.of(
            ErrorReason.DEADLINE_EXCEEDED, "the body did not arrive within " + BODY_TIMEOUT.toSeconds() + " s");
    private static final Logger LOG = LoggerFactory.getLogger(ApiServer.class);
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final JsonFormat.Printer PRINTER = JsonFormat.printer()
            .preservingProtoFieldNames()
            .includingDefaultValueFields()
            .omittingInsignificantWhitespace();

    private final List<ApiRoute> routes;
    private final String openApi;
    private final Duration defaultTimeout;
    private final Materializer materializer;

    /**
     * An answer, with the details for the audit log.
     *
     * @param asked the request; empty if it could not be read or there was none
     * @param outcome {@code done}, or the reason for the error
     */
    record Answered(HttpResponse response, Optional<Message> asked, String outcome) {}

    private record Found(ApiRoute route, List<String> variables) {}

    /** @param defaultTimeout for requests without a timeout */
    ApiServer(List<ApiRoute> routes, Duration defaultTimeout, Materializer materializer) {
        this.routes = List.copyOf(routes);
        this.openApi = OpenApi.of(routes).toString();
        this.defaultTimeout = defaultTimeout;
        this.materializer = materializer;
    }

    static boolean isForApi(HttpRequest request) {
        String path = request.getUri().path();
        return path.equals(PREFIX) || path.startsWith(PREFIX + "/");
    }

    /** The permission that a request needs. A request without a route needs the permission to read. */
    Wanted wanted(HttpRequest request) {
        return routesAt(request).stream()
                .filter(found -> isOf(found.route, request))
                .findFirst()
                .map(found -> new Wanted(found.route.need(), found.route.name(), table(found, request)))
                .orElseGet(() -> new Wanted(Need.READ, request.getUri().path(), Optional.empty()));
    }

    private static Optional<String> table(Found found, HttpRequest request) {
        String field = found.route.table();
        int at = found.route.variables().indexOf(field);
        return at >= 0
                ? Optional.of(found.variables.get(at))
                : request.getUri().query().get(field).filter(name -> !name.isEmpty());
    }

    /** Never fails. */
    CompletionStage<Answered> handle(HttpRequest request) {
        if (isForDocument(request)) {
            request.discardEntityBytes(materializer);
            return CompletableFuture.completedFuture(done(Optional.empty(), openApi));
        }
        CompletionStage<Answered> answered;
        try {
            Found found = find(request);
            answered = body(request).thenCompose(body -> answer(found, request, body));
        } catch (RuntimeException failure) {
            request.discardEntityBytes(materializer);
            answered = CompletableFuture.failedFuture(failure);
        }
        return answered.exceptionally(failure -> failed(Optional.empty(), failure));
    }

    private static Answered done(Optional<Message> asked, String json) {
        return new Answered(response(200, json), asked, "done");
    }

    private Answered failed(Optional<Message> asked, Throwable failure) {
        var problem = problem(failure);
        return new Answered(response(problem), asked, problem.reason());
    }

    private static boolean isForDocument(HttpRequest request) {
        return request.getUri().path().equals(PREFIX + OpenApi.PATH)
                && request.method().value().equals("GET");
    }

    private Found find(HttpRequest request) {
        var atPath = routesAt(request);
        if (atPath.isEmpty()) {
            throw Problem.of(
                    ErrorReason.PATH_UNKNOWN,
                    "there is nothing at this path; " + PREFIX + "/openapi.json describes all paths");
        }
        return atPath.stream()
                .filter(found -> isOf(found.route, request))
                .findFirst()
                .orElseThrow(() -> Problem.of(
                        ErrorReason.METHOD_UNKNOWN,
                        "this path accepts "
                                + atPath.stream()
                                        .map(found -> found.route.method().name())
                                        .collect(Collectors.joining(" or "))
                                + ", not " + request.method().value()));
    }

    private static boolean isOf(ApiRoute route, HttpRequest request) {
        return route.method().name().equals(request.method().value());
    }

    /** The routes with the path of a request, for any method. */
    private List<Found> routesAt(HttpRequest request) {
        var segments = new ArrayList<String>();
        request.getUri().pathSegments().forEach(segments::add);
        var below = segments.subList(Math.min(2, segments.size()), segments.size());
        return routes.stream()
                .flatMap(route -> route.match(below).map(values -> new Found(route, values)).stream())
                .toList();
    }

    private CompletionStage<String> body(HttpRequest request) {
        if (request.entity().isKnownEmpty()) {
            return CompletableFuture.completedFuture("");
        }
        if (!request.entity().getContentType().mediaType().equals(MediaTypes.APPLICATION_JSON)) {
            throw Problem.of(
                    ErrorReason.NOT_JSON,
                    "the body must be JSON: send it with Content-Type: application/json (curl --json)");
        }
        return request.entity()
                .withSizeLimit(MAX_BODY_BYTES)
                .toStrict(BODY_TIMEOUT.toMillis(), materializer)
                .thenApply(HttpEntity.Strict::getData)
                .thenApply(bytes -> bytes.utf8String());
    }

    private CompletionStage<Answered> answer(Found found, HttpRequest request, String body) {
        var query = request.getUri().query().toList();
        long deadlineNanos = System.nanoTime() + timeout(query).toNanos();
        var fields = query.stream()
                .filter(parameter -> !parameter.first().equals(TIMEOUT))
                .toList();
        Message message = RequestReader.read(found.route, found.variables, fields, body);
        return CompletableFuture.completedFuture(message)
                .thenCompose(asked -> found.route.answer(asked, deadlineNanos))
                .thenApply(answer -> done(Optional.of(message), json(answer)))
                .exceptionally(failure -> failed(Optional.of(message), failure));
    }

    private Duration timeout(List<Pair<String, String>> query) {
        var said = query.stream()
                .filter(parameter -> parameter.first().equals(TIMEOUT))
                .map(Pair::second)
                .toList();
        if (said.isEmpty()) {
            return defaultTimeout;
        }
        if (said.size() > 1
                || !said.get(0).matches("[1-9][0-9]{0,4}")
                || Integer.parseInt(said.get(0)) > MAX_TIMEOUT.toMillis()) {
            throw Problem.inField(
                    ErrorReason.BAD_DEADLINE,
                    TIMEOUT,
                    TIMEOUT + " must be given once, as 1 to " + MAX_TIMEOUT.toMillis() + " milliseconds");
        }
        return Duration.ofMillis(Integer.parseInt(said.get(0)));
    }

    private Problem problem(Throwable failure) {
        Throwable cause = failure;
        while (cause instanceof CompletionException && cause.getCause() != null) {
            cause = cause.getCause();
        }
        if (cause instanceof Problem problem) {
            return problem;
        }
        if (cause instanceof EntityStreamSizeException) {
            return Problem.of(ErrorReason.REQUEST_TOO_LARGE, "the body is larger than " + MAX_BODY_BYTES + " bytes");
        }
        if (cause instanceof TimeoutException) {
            return BODY_LATE;
        }
        if (cause instanceof EntityStreamException broken) {
            return Problem.of(ErrorReason.MALFORMED_REQUEST, broken.info().summary());
        }
        LOG.error("a request to the HTTP port failed with an unexpected error", cause);
        return Problem.of(ErrorReason.INTERNAL, "this node failed to answer; its log tells why");
    }

    static HttpResponse response(Problem problem) {
        int status = status(problem);
        var error = ApiError.newBuilder()
                .setCode(problem.code().name())
                .setReason(problem.reason())
                .setMessage(problem.message())
                .setField(problem.field().orElse(""))
                .setRetryMillis(problem.retryMillis());
        HttpResponse response = response(status, json(error.build()));
        if (status == 401) {
            // This makes a browser ask for a user and a password. The password is the token.
            response = response.addHeader(
                    RawHeader.create("WWW-Authenticate", "Basic realm=\"aitta: a token as password\""));
        }
        return problem.retryMillis() == 0
                ? response
                : response.addHeader(RawHeader.create(
                        "Retry-After", Long.toString(TimeUnit.MILLISECONDS.toSeconds(problem.retryMillis() + 999L))));
    }

    /**
     * The HTTP status of an error, as google.rpc.Code defines it for a gRPC code. Only FAILED_PRECONDITION becomes 409
     * instead of 400, and errors of HTTP itself have a status that no gRPC code has.
     */
    static int status(Problem problem) {
        return switch (problem.reason()) {
            case "METHOD_UNKNOWN" -> 405;
            case "REQUEST_TOO_LARGE" -> 413;
            case "NOT_JSON" -> 415;
            default ->
                switch (problem.code()) {
                    case OK -> 200;
                    case INVALID_ARGUMENT, OUT_OF_RANGE -> 400;
                    case UNAUTHENTICATED -> 401;
                    case PERMISSION_DENIED -> 403;
                    case NOT_FOUND -> 404;
                    case ALREADY_EXISTS, ABORTED, FAILED_PRECONDITION -> 409;
                    case RESOURCE_EXHAUSTED -> 429;
                    case CANCELLED -> 499;
                    case UNIMPLEMENTED -> 501;
                    case UNAVAILABLE -> 503;
                    case DEADLINE_EXCEEDED -> problem == BODY_LATE ? 408 : 504;
                    default -> 500;
                };
        };
    }

    private static HttpResponse response(int status, String json) {
        return HttpResponse.create()
                .withStatus(status)
                .addHeader(RawHeader.create("Cache-Control", "no-store"))
                .addHeader(RawHeader.create("X-Content-Type-Options", "nosniff"))
                .withEntity(ContentTypes.APPLICATION_JSON, json + "\n");
    }

    private static String json(Message message) {
        try {
            String json = PRINTER.print(message);
            // The printer escapes characters for HTML. Undo that, so that people can read the text.
            return json.contains("\\u00") ? JSON.readTree(json).toString() : json;
        } catch (InvalidProtocolBufferException | JsonProcessingException e) {
            throw new IllegalStateException("a message cannot be written as JSON", e);
        }
    }
}
