package io.aitta.api.grpc;

import com.google.protobuf.DescriptorProtos.MethodOptions.IdempotencyLevel;
import com.google.protobuf.Message;
import io.aitta.api.AdmissionControl;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.PermissionStage;
import io.aitta.api.RequestContext;
import io.aitta.api.RequestIds;
import io.aitta.api.RequestRecorder;
import io.aitta.common.OutsideText;
import io.aitta.platform.config.GrpcSettings;
import io.aitta.platform.internals.GrpcWriters;
import io.aitta.platform.metrics.RequestMetrics;
import io.aitta.platform.security.AuditLog;
import io.aitta.platform.security.Principal;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.Locking;
import io.grpc.Status;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
import org.apache.pekko.NotUsed;
import org.apache.pekko.actor.ActorSystem;
import org.apache.pekko.actor.ClassicActorSystemProvider;
import org.apache.pekko.grpc.GrpcProtocol;
import org.apache.pekko.grpc.ProtobufSerializer;
import org.apache.pekko.grpc.Trailers;
import org.apache.pekko.grpc.javadsl.GrpcExceptionHandler;
import org.apache.pekko.grpc.javadsl.GrpcMarshalling;
import org.apache.pekko.grpc.javadsl.MetadataBuilder;
import org.apache.pekko.http.javadsl.model.HttpEntity;
import org.apache.pekko.http.javadsl.model.HttpRequest;
import org.apache.pekko.http.javadsl.model.HttpResponse;
import org.apache.pekko.http.javadsl.model.StatusCodes;
import org.apache.pekko.japi.Function;
import org.apache.pekko.japi.pf.PFBuilder;
import org.apache.pekko.stream.Materializer;
import org.apache.pekko.stream.SharedKillSwitch;
import org.apache.pekko.stream.SystemMaterializer;
import org.apache.pekko.stream.javadsl.Sink;
import org.apache.pekko.stream.javadsl.Source;
import org.apache.pekko.util.ByteString;
import scala.PartialFunction;

/**
 * The layer in front of all gRPC services. For each HTTP/2 request it checks the caller, the limits, the deadline, the
 * framing and the size, decodes the message, checks the permission for it, calls the {@link Rpc}, and turns errors into
 * gRPC statuses. Thread-safe.
 *
 * <p>For Admin, Pekko gRPC's generated handler does the decoding and encoding ({@link AdminHandler}), between the same
 * checks.
 */
final class RpcRouter {
    private static final Set<String> GRPC_CONTENT = Set.of("grpc", "grpc+proto");
    /** How long a rejected request is drained, so that its client sees the response. */
    private static final Duration DRAIN_TIME = Duration.ofSeconds(10);
    /**
     * The heap overhead of an idle watch, scan or streaming session, or of a health check whose request is incomplete.
     */
    private static final int STREAM_BYTES = 12 << 10;

    /**
     * The maximum request size for methods that need no token. It is limited separately, because the buffer for a
     * message is allocated as soon as the client announces its length.
     */
    private static final int MAX_ANONYMOUS_BYTES = 9 << 20;
    /** Converts any failure to a gRPC status with google.rpc details, in the form that Pekko gRPC needs. */
    private static final Function<ActorSystem, Function<Throwable, Trailers>> TRAILERS =
            system -> failure -> trailers(ApiException.of(failure));

    private final Map<String, Rpc> methods = new HashMap<>();
    private final PipelineCalls calls;
    private final SharedKillSwitch streams;
    private final GrpcAuthorizer authorizer;
    private final RequestRecorder recorder;
    private final RequestMetrics.Operation unknownOperation;
    private final AdmissionControl admission;
    private final Supplier<GrpcSettings> settings;
    private final ClassicActorSystemProvider system;
    private final Materializer materializer;
    private final GrpcProtocol.GrpcProtocolWriter writer = GrpcWriters.uncompressed();

    /**
     * @param calls executes the calls of {@code Kv.Pipeline}
     * @param streams terminates the streams when the port is closed
     */
    RpcRouter(
            Collection<Rpc> rpcs,
            PipelineCalls calls,
            SharedKillSwitch streams,
            GrpcAuthorizer authorizer,
            AdmissionControl admission,
            Supplier<GrpcSettings> settings,
            RequestRecorder recorder,
            ClassicActorSystemProvider system) {
        rpcs.forEach(rpc -> methods.put("/" + rpc.method.getService().getFullName() + "/" + rpc.method.getName(), rpc));
        this.calls = calls;
        this.streams = streams;
        this.authorizer = authorizer;
        this.recorder = recorder;
        this.unknownOperation = recorder.unknownOperation();
        this.admission = admission;
        this.settings = settings;
        this.system = system;
        this.materializer = SystemMaterializer.get(system).materializer();
    }

    CompletionStage<HttpResponse> handle(HttpRequest request, Http2Streams.Stream stream) {
        if (!GRPC_CONTENT.contains(request.entity().getContentType().mediaType().subType())) {
            return reject(
                    request,
                    HttpResponse.create()
                            .withStatus(StatusCodes.UNSUPPORTED_MEDIA_TYPE)
                            .withEntity("This port speaks gRPC over HTTP/2 (content type application/grpc).\n"));
        }
        String path = request.getUri().getPathString();
        Rpc rpc = methods.get(path);
        var context = newContext(rpc == null ? unknownOperation : rpc.operation, request);
        if (rpc == null) {
            String message = "there is no method " + OutsideText.name(path) + " here; server reflection lists all";
            return reject(request, errorResponse(context, ApiException.of(ErrorReason.METHOD_UNKNOWN, message)));
        }
        if (request.getHeader("grpc-previous-rpc-attempts").isPresent() && dependsOnEarlierAttempts(rpc)) {
            context.markAsRetriedChange();
        }
        GrpcAuthorizer.CallerPermissions rights;
        Call call;
        AdmissionControl.Ticket ticket;
        try {
            rights = authorizer.authenticate(rpc.permission, request);
            rights.authenticate(stream.connection());
            rights.describeIn(context);
            context.setCancelledWhen(stream::isCancelled);
            context.setAbandoned(stream.abandoned());
            call = rights.identify(Call.of(request, settings.get(), context));
            if (rpc.method.isClientStreaming()) {
                return CompletableFuture.completedFuture(serveSession(request, stream, rights, context.origin));
            }
            ticket = rpc.permission.keepsHolders() ? admission.holderRequest() : admission.request();
            releaseIfAnonymous(rpc, ticket);
        } catch (ApiException rejection) {
            var error = rpc.method.isClientStreaming() ? rejection.afterCalls(0) : rejection;
            return reject(request, errorResponse(context, error));
        }
        return serveSingleRequest(
                        rpc,
                        request,
                        stream,
                        rights,
                        call.chargedTo(stream.account().reserve()))
                .whenComplete((result, failure) -> ticket.close());
    }

    /** Whether it matters that an earlier attempt may have been applied. The writes of a lock compare its claim, so they may be repeated. */
    private static boolean dependsOnEarlierAttempts(Rpc rpc) {
        return !rpc.method.isServerStreaming()
                && !rpc.method.getService().getFullName().equals(Locking.name)
                && !rpc.permission.isOpen()
                && rpc.method.getOptions().getIdempotencyLevel() != IdempotencyLevel.NO_SIDE_EFFECTS;
    }

    private static RequestContext newContext(RequestMetrics.Operation operation, HttpRequest request) {
        return new RequestContext(operation, RequestIds.of(request), System.nanoTime());
    }

    /**
     * Returns the permit at once if the method needs no token, so that anonymous callers cannot use up the permits of
     * authenticated ones. The memory budget bounds the number of such calls instead.
     */
    private static void releaseIfAnonymous(Rpc rpc, AdmissionControl.Ticket ticket) {
        if (rpc.permission.isOpen()) {
            ticket.close();
        }
    }

    /** Passes a request to a service that Pekko gRPC implements, for as long as the caller's token is valid. */
    CompletionStage<HttpResponse> authenticateAndHandle(
            HttpRequest request, Http2Streams.Stream stream, Http2Listener.Handler handler) throws Exception {
        String action = OutsideText.name(request.getUri().getPathString());
        Principal caller;
        try {
            caller = authorizer.caller(request, action);
        } catch (ApiException rejection) {
            return reject(request, errorResponse(newContext(unknownOperation, request), rejection));
        }
        String from = AuditLog.from(request);
        var whileKnown = new PermissionStage<ByteString>(() -> authorizer.requireKnown(caller, from, action));
        return handler.handle((HttpRequest) request.transformEntityDataBytes(whileKnown), stream);
    }

    /**
     * Serves a streaming session. The session has no deadline and does not count as a request; its calls are counted
     * individually.
     */
    private HttpResponse serveSession(
            HttpRequest request,
            Http2Streams.Stream stream,
            GrpcAuthorizer.CallerPermissions rights,
            RequestIds origin) {
        stream.memory().add(STREAM_BYTES);
        Source<byte[], NotUsed> messages = request.entity()
                .getDataBytes()
                .via(new FrameSplitter(
                        settings.get().maxMessageBytes(),
                        DRAIN_TIME,
                        false,
                        stream.account().reserve(),
                        stream::consumed))
                .mapMaterializedValue(_ -> NotUsed.getInstance());
        var session = new PipelineStage(calls, admission, stream.account(), rights, origin);
        return streamingResponse(messages.via(session).map(reply -> (Message) reply), stream);
    }

    private CompletionStage<HttpResponse> serveSingleRequest(
            Rpc rpc,
            HttpRequest request,
            Http2Streams.Stream stream,
            GrpcAuthorizer.CallerPermissions rights,
            Call call) {
        CompletionStage<HttpResponse> response;
        if (request.entity() instanceof HttpEntity.Strict strict) {
            response = dispatchFrame(rpc, strict.getData(), stream, rights, call);
        } else {
            if (rpc.permission.isOpen()) {
                stream.memory().add(STREAM_BYTES);
            }
            response = request.entity()
                    .getDataBytes()
                    .takeWithin(Duration.ofNanos(call.remainingNanos()).plus(DRAIN_TIME))
                    .via(new FrameSplitter(
                            rpc.permission.isOpen()
                                    ? Math.min(
                                            MAX_ANONYMOUS_BYTES, settings.get().maxMessageBytes())
                                    : settings.get().maxMessageBytes(),
                            DRAIN_TIME,
                            true,
                            call.memory(),
                            stream::consumed))
                    .runWith(Sink.<byte[]>lastOption(), materializer)
                    // Without the copy, Scala's future would run the next steps in the common pool, not on this thread.
                    .toCompletableFuture()
                    .copy()
                    .thenCompose(last -> {
                        byte[] message = last.orElseThrow(MessageFrame::notOneMessage);
                        return dispatch(rpc, message, 0, stream, rights, call);
                    })
                    .exceptionally(failure -> errorResponse(call.context(), failure));
        }
        return response.whenComplete((result, failure) -> call.memory().close());
    }

    private CompletionStage<HttpResponse> dispatchFrame(
            Rpc rpc, ByteString frame, Http2Streams.Stream stream, GrpcAuthorizer.CallerPermissions rights, Call call) {
        try {
            call.memory().admit(frame.size());
            byte[] bytes = MessageFrame.checked(frame, settings.get().maxMessageBytes());
            return dispatch(rpc, bytes, MessageFrame.HEADER_BYTES, stream, rights, call)
                    .exceptionally(failure -> errorResponse(call.context(), failure));
        } catch (RuntimeException failure) {
            return CompletableFuture.completedFuture(errorResponse(call.context(), failure));
        }
    }

    /** Serves the encoded request that extends from {@code offset} to the end of {@code bytes}. */
    private CompletionStage<HttpResponse> dispatch(
            Rpc rpc,
            byte[] bytes,
            int offset,
            Http2Streams.Stream stream,
            GrpcAuthorizer.CallerPermissions rights,
            Call call) {
        if (AdminHandler.serves(rpc.method)) {
            var encoded = ByteString.fromArrayUnsafe(bytes).drop(offset);
            rpc.chargeForDecoding(bytes, offset, call.memory());
            // For the handler's copy of the request.
            call.memory().require(encoded.size());
            return AdminHandler.handle(
                    rpc.method,
                    encoded,
                    message -> serveUnary(rpc, message, stream, rights, call),
                    failure -> trailers(recordFailure(call.context(), failure)),
                    system);
        }
        Message message = rpc.decode(bytes, offset, call.memory());
        if (rpc.method.isServerStreaming()) {
            return CompletableFuture.completedFuture(serveStream(rpc, message, stream, rights, call));
        }
        return serveUnary(rpc, message, stream, rights, call)
                .thenApply(
                        reply -> GrpcMarshalling.marshal(reply, MessageSerializer.INSTANCE, writer, system, TRAILERS));
    }

    /** Checks the permission, the quotas and the deadline of a decoded request, and returns the request to execute. */
    private static Message admit(Rpc rpc, Message message, GrpcAuthorizer.CallerPermissions rights, Call call) {
        call.context().setTable(rpc.tableOf(message));
        call.context().addBytes(message.getSerializedSize());
        Message admitted = rights.admit(rpc.permission, message);
        call.requireNotExpired();
        return admitted;
    }

    /** Checks and executes a request, and charges its response to the memory budget before the caller encodes it. */
    private CompletionStage<Message> serveUnary(
            Rpc rpc, Message message, Http2Streams.Stream stream, GrpcAuthorizer.CallerPermissions rights, Call call) {
        Message admitted = admit(rpc, message, rights, call);
        return rights.audited(admitted, () -> rpc.callUnary(admitted, call)).thenApply(reply -> {
            call.memory().close();
            if (!stream.sending(reply.getSerializedSize())) {
                throw connectionClosed();
            }
            call.context().addBytes(reply.getSerializedSize());
            recorder.done(call.context());
            return reply;
        });
    }

    private HttpResponse streamingResponse(Source<Message, NotUsed> responses, Http2Streams.Stream stream) {
        Source<Message, NotUsed> charged = responses.map(reply -> {
            if (!stream.sending(reply.getSerializedSize())) {
                throw connectionClosed();
            }
            return reply;
        });
        return GrpcMarshalling.marshalStream(charged, MessageSerializer.INSTANCE, writer, system, TRAILERS);
    }

    /**
     * The error for a response that cannot be sent. It reports an unknown outcome, because OVERLOADED would wrongly
     * tell a client that its write was not applied.
     */
    private static ApiException connectionClosed() {
        return ApiException.outcomeUnknown("the connection was closed before the response was sent", false);
    }

    /**
     * Serves a server-streaming method. The stream takes its permit only when the engine starts it, because the engine
     * never starts some responses, and their permits would leak.
     */
    private HttpResponse serveStream(
            Rpc rpc, Message message, Http2Streams.Stream stream, GrpcAuthorizer.CallerPermissions rights, Call call) {
        Message admitted = admit(rpc, message, rights, call);
        // The decoded request stays in memory as long as the stream is open, so its charge moves to the stream.
        stream.memory().add(STREAM_BYTES + call.memory().bytes());
        return streamingResponse(
                Source.lazySource(() -> admitAndCall(rpc, admitted, rights, call.chargedTo(stream.memory())))
                        .mapMaterializedValue(started -> NotUsed.getInstance()),
                stream);
    }

    private Source<Message, NotUsed> admitAndCall(
            Rpc rpc, Message message, GrpcAuthorizer.CallerPermissions rights, Call call) {
        AdmissionControl.Ticket ticket;
        try {
            ticket = admission.stream();
            releaseIfAnonymous(rpc, ticket);
        } catch (ApiException rejection) {
            recorder.streamFailed(call.context(), rejection);
            return Source.failed(rejection);
        }
        Source<? extends Message, NotUsed> responses;
        try {
            responses = rpc.callStreaming(message, call).via(streams.flow());
        } catch (RuntimeException rejection) {
            ticket.close();
            var error = ApiException.of(rejection).ofRequest(call.context().requestId());
            recorder.streamFailed(call.context(), error);
            return Source.failed(error);
        }
        return rights.whilePermitted(responses.map(Message.class::cast), message)
                .mapError(toApiException(call.context()))
                .watchTermination((_, done) -> {
                    done.whenComplete((end, failure) -> {
                        ticket.close();
                        if (failure == null) {
                            recorder.streamDone(call.context());
                        } else {
                            recorder.streamFailed(call.context(), ApiException.of(failure));
                        }
                    });
                    return NotUsed.getInstance();
                });
    }

    /** Converts any failure to an {@link ApiException} immediately, so that an unexpected one is logged only once. */
    private static PartialFunction<Throwable, Throwable> toApiException(RequestContext context) {
        return new PFBuilder<Throwable, Throwable>()
                .match(Throwable.class, failure -> ApiException.of(failure).ofRequest(context.requestId()))
                .build();
    }

    private HttpResponse errorResponse(RequestContext context, Throwable failure) {
        return GrpcExceptionHandler.standard(recordFailure(context, failure), TRAILERS, writer, system);
    }

    /** Counts and logs a failed request, and returns the error for its client. */
    private ApiException recordFailure(RequestContext context, Throwable failure) {
        var error = ApiException.of(failure);
        recorder.failed(context, error);
        return (context.isRetriedChange() ? error.afterEarlierAttempt() : error).ofRequest(context.requestId());
    }

    private static Trailers trailers(ApiException error) {
        Status status = Status.fromCodeValue(error.code().getNumber()).withDescription(error.message());
        var details = new MetadataBuilder()
                .addBinary(
                        "grpc-status-details-bin",
                        ByteString.fromArrayUnsafe(error.toStatus().toByteArray()));
        return new Trailers(status, details.build());
    }

    /**
     * Returns an error response and drains the rest of the request. Cancelling the request instead would reset the
     * stream before the response is sent.
     */
    private CompletionStage<HttpResponse> reject(HttpRequest request, HttpResponse response) {
        if (!(request.entity() instanceof HttpEntity.Strict)) {
            request.entity().getDataBytes().takeWithin(DRAIN_TIME).runWith(Sink.ignore(), materializer);
        }
        return CompletableFuture.completedFuture(response);
    }

    /** Only encodes: requests are decoded by {@link Rpc#decode}. */
    private enum MessageSerializer implements ProtobufSerializer<Message> {
        INSTANCE;

        @Override
        public ByteString serialize(Message message) {
            return ByteString.fromArrayUnsafe(message.toByteArray());
        }

        @Override
        public Message deserialize(ByteString bytes) {
            throw new UnsupportedOperationException("requests are read by their own parser");
        }
    }
}
