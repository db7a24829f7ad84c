package io.aitta.api.grpc;

import com.google.protobuf.Descriptors.MethodDescriptor;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import io.aitta.proto.v1.Admin;
import io.aitta.proto.v1.AdminHandlerFactory;
import io.aitta.proto.v1.AdminProto;
import java.lang.reflect.Proxy;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import org.apache.pekko.actor.ClassicActorSystemProvider;
import org.apache.pekko.grpc.Trailers;
import org.apache.pekko.http.javadsl.model.ContentType;
import org.apache.pekko.http.javadsl.model.HttpRequest;
import org.apache.pekko.http.javadsl.model.HttpResponse;
import org.apache.pekko.http.javadsl.model.MediaTypes;
import org.apache.pekko.util.ByteString;

/**
 * Serves Admin through the handler that Pekko gRPC generates, which decodes the request, and encodes the response or
 * the error. Pekko gRPC has no interceptors, but a request's permission depends on the table that it names. So the
 * handler calls a proxy of {@link Admin}, which passes the decoded request to the checks of {@link RpcRouter}.
 */
final class AdminHandler {
    private static final ContentType.Binary GRPC = MediaTypes.APPLICATION_GRPC_PROTO.toContentType();

    private AdminHandler() {}

    /**
     * Whether the generated handler serves a method. The handler continues each request in the JVM's common pool, which
     * an application with an embedded node may block. So it serves neither GetTopology nor Admin's one stream,
     * WatchTopology: clients need both to route their reads and writes.
     */
    static boolean serves(MethodDescriptor method) {
        return method.getFile().equals(AdminProto.getDescriptor())
                && !method.isServerStreaming()
                && !method.getName().equals("GetTopology");
    }

    /**
     * Handles one request of a unary method.
     *
     * @param message the encoded request. The handler copies it once, before decoding it
     * @param service checks and executes the decoded request
     * @param onFailure is called once if the request fails, and returns the error for the client
     */
    static CompletionStage<HttpResponse> handle(
            MethodDescriptor method,
            ByteString message,
            Function<Message, CompletionStage<Message>> service,
            Function<Throwable, Trailers> onFailure,
            ClassicActorSystemProvider system) {
        var intercepted = (Admin) Proxy.newProxyInstance(
                Admin.class.getClassLoader(),
                new Class<?>[] {Admin.class},
                (proxy, called, arguments) -> service.apply((Message) arguments[0]));
        var handler =
                AdminHandlerFactory.create(intercepted, _ -> failure -> onFailure.apply(explained(failure)), system);
        // The client's headers are left out: most clients accept gzip, and the handler would compress the response.
        var request =
                HttpRequest.POST("/" + Admin.name + "/" + method.getName()).withEntity(GRPC, MessageFrame.of(message));
        try {
            return handler.apply(request);
        } catch (Exception failure) {
            return CompletableFuture.failedFuture(failure);
        }
    }

    /** Turns the handler's failure to decode a request into a client error. */
    private static Throwable explained(Throwable failure) {
        return failure instanceof CompletionException
                        && failure.getCause() instanceof InvalidProtocolBufferException garbage
                ? MessageFrame.malformed(garbage)
                : failure;
    }
}
