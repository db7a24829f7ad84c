package io.aitta.api.grpc;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.api.AnnotationsProto;
import com.google.protobuf.ByteString;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Descriptors.MethodDescriptor;
import com.google.protobuf.DynamicMessage;
import com.google.protobuf.Message;
import com.google.protobuf.util.JsonFormat;
import com.google.rpc.ErrorInfo;
import io.aitta.api.OpenServer;
import io.aitta.api.ProtoOptions;
import io.aitta.api.http.ApiRoute;
import io.aitta.proto.v1.AdminProto;
import io.aitta.proto.v1.BackupProto;
import io.aitta.proto.v1.HttpProto;
import io.aitta.proto.v1.KvProto;
import io.aitta.proto.v1.LoadProto;
import io.aitta.proto.v1.LockProto;
import io.aitta.proto.v1.PipelineCall;
import io.aitta.proto.v1.PipelineRequest;
import io.aitta.proto.v1.PipelineResponse;
import io.grpc.CallOptions;
import io.grpc.ClientInterceptors;
import io.grpc.Context;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.MetadataUtils;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.URLEncoder;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.StringJoiner;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Sends a request of any method in each way that the method has: by gRPC, in a streaming session, and by HTTP. */
record AnyPort(ManagedChannel channel, InetSocketAddress httpAddress) {
    static final List<MethodDescriptor> METHODS = Stream.of(
                    KvProto.getDescriptor(),
                    LockProto.getDescriptor(),
                    BackupProto.getDescriptor(),
                    AdminProto.getDescriptor(),
                    LoadProto.getDescriptor(),
                    HttpProto.getDescriptor())
            .flatMap(file -> file.getServices().stream())
            .flatMap(service -> service.getMethods().stream())
            .filter(method -> !method.isClientStreaming())
            .toList();

    /** Only the first response of these streams is read. */
    private static final Set<String> ENDLESS = Set.of("Watch", "Observe", "WatchTopology", "Pipeline");

    private static final List<ApiRoute> ROUTES = ApiRoute.all((method, request, call) -> null);
    private static final Pattern REASON = Pattern.compile("\"reason\":\"(\\w+)\"");
    private static final HttpClient HTTP =
            HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();

    /**
     * @param reason {@code OK}, or the reason of the error
     * @param bytes the encoded responses, or the error's message
     */
    record Reply(String reason, ByteString bytes) {
        String text() {
            return bytes.toStringUtf8();
        }

        boolean isDenied() {
            return reason.equals("PERMISSION_DENIED");
        }
    }

    /** Returns the replies by the name of the way. */
    Map<String, Reply> send(String token, MethodDescriptor method, Message request) throws Exception {
        var replies = new LinkedHashMap<String, Reply>();
        if (!method.getFile().equals(HttpProto.getDescriptor())) {
            replies.put("gRPC", grpc(token, method, request.toByteArray()));
        }
        for (FieldDescriptor field : PipelineCall.getDescriptor().getFields()) {
            if (method.getFile().equals(field.getFile()) && field.getJsonName().equalsIgnoreCase(method.getName())) {
                replies.put("session", inSession(token, field, request));
            }
        }
        if (ProtoOptions.has(method, AnnotationsProto.http)) {
            replies.put("HTTP", http(token, method, request));
        }
        return replies;
    }

    private Reply grpc(String token, MethodDescriptor method, byte[] request) throws Exception {
        var headers = new Metadata();
        headers.put(Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER), "Bearer " + token);
        var authenticated = ClientInterceptors.intercept(channel, MetadataUtils.newAttachHeadersInterceptor(headers));
        var descriptor = WireTest.bytes(method.getService().getFullName() + "/" + method.getName()).toBuilder()
                .setType(io.grpc.MethodDescriptor.MethodType.SERVER_STREAMING)
                .build();
        try (var context = Context.current().withCancellation()) {
            return context.call(() -> {
                var responses = ClientCalls.blockingServerStreamingCall(
                        authenticated,
                        descriptor,
                        CallOptions.DEFAULT.withDeadlineAfter(30, TimeUnit.SECONDS),
                        request);
                var bytes = responses.hasNext() ? ByteString.copyFrom(responses.next()) : ByteString.EMPTY;
                while (!ENDLESS.contains(method.getName()) && responses.hasNext()) {
                    bytes = bytes.concat(ByteString.copyFrom(responses.next()));
                }
                return new Reply("OK", bytes);
            });
        } catch (StatusRuntimeException error) {
            return new Reply(
                    OpenServer.detail(error, ErrorInfo.class).getReason(), ByteString.copyFromUtf8(error.getMessage()));
        }
    }

    private Reply inSession(String token, FieldDescriptor field, Message request) throws Exception {
        var call = PipelineCall.newBuilder().setId(1).setTimeoutMillis(30_000);
        call.setField(
                field,
                call.newBuilderForField(field).mergeFrom(request.toByteString()).build());
        var pipeline = KvProto.getDescriptor().findServiceByName("Kv").findMethodByName("Pipeline");
        var reply = grpc(
                token,
                pipeline,
                PipelineRequest.newBuilder().addCalls(call).build().toByteArray());
        var result = PipelineResponse.parseFrom(reply.bytes()).getResults(0);
        return new Reply(result.hasError() ? result.getError().getReason() : "OK", reply.bytes());
    }

    /** The routes for one key get only the table, the key and the value. */
    private Reply http(String token, MethodDescriptor method, Message request) throws Exception {
        var route = ROUTES.stream()
                .filter(candidate -> candidate.rpc().equals(method))
                .findFirst()
                .orElseThrow();
        String path = route.path();
        var query = new StringJoiner("&", "?", "");
        var body = request.toBuilder();
        for (FieldDescriptor field : request.getDescriptorForType().getFields()) {
            Object value = request.getField(field);
            String text = URLEncoder.encode(
                    value instanceof ByteString bytes ? bytes.toStringUtf8() : value.toString(), UTF_8);
            if (path.contains("{" + field.getName() + "}")) {
                path = path.replace("{" + field.getName() + "}", text.isEmpty() ? "x" : text);
                body.clearField(field);
            } else if (!field.isRepeated() && request.hasField(field)) {
                query.add(field.getName() + "=" + text);
            }
        }
        boolean isForKey = route.path().endsWith("{key}");
        boolean isGet = route.method() == ApiRoute.Method.GET;
        var reply = http(
                token,
                route.method().name(),
                "/aitta/v1" + path + (isGet && !isForKey ? query : ""),
                route.method() == ApiRoute.Method.PUT && isForKey
                        ? "1"
                        : isGet || isForKey
                                ? ""
                                : JsonFormat.printer()
                                        .preservingProtoFieldNames()
                                        .print(body));
        if (isForKey || !GrpcServer.isForData(method) || !reply.reason().equals("OK")) {
            return reply;
        }
        // In JSON, keys and values are in base64, where a search for their text would find nothing.
        var response = DynamicMessage.newBuilder(method.getOutputType());
        JsonFormat.parser().merge(reply.text(), response);
        return new Reply("OK", response.build().toByteString());
    }

    Reply http(String token, String method, String path, String body) throws Exception {
        var request = HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + httpAddress.getPort() + path))
                .header("Authorization", "Bearer " + token)
                .header("Content-Type", "application/json")
                .method(method, BodyPublishers.ofString(body));
        var response = HTTP.send(request.build(), BodyHandlers.ofString());
        var reason = REASON.matcher(response.body());
        return new Reply(
                response.statusCode() < 300 ? "OK" : reason.find() ? reason.group(1) : "" + response.statusCode(),
                ByteString.copyFromUtf8(response.body()));
    }
}
