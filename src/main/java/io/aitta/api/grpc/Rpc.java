package io.aitta.api.grpc;

import static java.util.Objects.requireNonNull;

import com.google.common.collect.MoreCollectors;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Descriptors.FileDescriptor;
import com.google.protobuf.Descriptors.MethodDescriptor;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.MemoryBudget.Reservation;
import io.aitta.api.RequestRecorder;
import io.aitta.platform.metrics.RequestMetrics;
import java.lang.invoke.MethodHandle;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.MethodType;
import java.lang.reflect.Method;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import org.apache.pekko.NotUsed;
import org.apache.pekko.stream.javadsl.Source;
import org.jspecify.annotations.Nullable;

/**
 * One method of a service: its permission, its metrics, and how to decode and execute its requests. The gRPC port,
 * streaming sessions and the HTTP port all call services through it. Thread-safe.
 *
 * <p>A service implements the interface that Pekko gRPC generates from its .proto file, so the compiler checks that it
 * has every method. That interface has no parameter for a deadline, so each {@link Call} gets an instance of its own.
 */
final class Rpc {
    private static final MethodType ERASED = MethodType.methodType(Object.class, Object.class, Object.class);

    final MethodDescriptor method;
    final RpcPermission permission;
    final RequestMetrics.Operation operation;
    /** The request field that names the table; null if there is none. */
    private final @Nullable FieldDescriptor table;
    /** The default instance of the generated request class, used for parsing; null for a client-streaming method. */
    private final @Nullable Message prototype;

    private final Function<Call, ?> service;
    private final MethodHandle javaMethod;
    /** Whether the method belongs to Aitta's own API. False for standard services, such as the health check. */
    private final boolean isOwnApi;

    private Rpc(MethodDescriptor method, Class<?> generated, Function<Call, ?> service, RequestRecorder recorder) {
        this.method = method;
        this.permission = new RpcPermission(method);
        this.operation = recorder.operation(method);
        this.table = method.getInputType().findFieldByName("table");
        this.service = service;
        this.isOwnApi = method.getFile().getPackage().startsWith("aitta.");
        Method declared = Arrays.stream(generated.getMethods())
                .filter(candidate -> candidate.getName().equalsIgnoreCase(method.getName()))
                .collect(MoreCollectors.onlyElement());
        try {
            this.javaMethod = MethodHandles.publicLookup().unreflect(declared).asType(ERASED);
            this.prototype = method.isClientStreaming()
                    ? null
                    : (Message) declared.getParameterTypes()[0]
                            .getMethod("getDefaultInstance")
                            .invoke(null);
        } catch (ReflectiveOperationException failure) {
            throw new IllegalStateException(declared + " was not generated from " + method.getFullName(), failure);
        }
    }

    /**
     * Returns all methods of the one service that a .proto file defines.
     *
     * @param generated the interface that Pekko gRPC has generated for the service
     * @param service returns the implementation for a call
     */
    static <S> List<Rpc> allOf(
            FileDescriptor file, Class<S> generated, Function<Call, ? extends S> service, RequestRecorder recorder) {
        return file.getServices().get(0).getMethods().stream()
                .map(method -> new Rpc(method, generated, service, recorder))
                .toList();
    }

    /**
     * Decodes a request.
     *
     * @param offset the start of the request, which extends to the end of {@code bytes}
     * @param memory is resized to the estimated heap size of the decoded request
     * @throws ApiException if the request cannot be decoded, or does not fit into the memory budget
     */
    Message decode(byte[] bytes, int offset, Reservation memory) {
        chargeForDecoding(bytes, offset, memory);
        try {
            return prototype().getParserForType().parseFrom(bytes, offset, bytes.length - offset);
        } catch (InvalidProtocolBufferException failure) {
            throw MessageFrame.malformed(failure);
        }
    }

    /** Charges the memory as {@link #decode} does, for a request that is about to be decoded. */
    void chargeForDecoding(byte[] bytes, int offset, Reservation memory) {
        memory.resize(DecodedSize.of(method.getInputType(), bytes, offset, bytes.length - offset));
        memory.requireOpen();
    }

    /** Converts a request, such as a {@code DynamicMessage}, to the generated class of its type. */
    Message toGenerated(Message request) {
        return prototype().newBuilderForType().mergeFrom(request).build();
    }

    private Message prototype() {
        return requireNonNull(prototype, "the method is client-streaming");
    }

    /** The table that a request names, which may not exist; empty if the request names none. */
    String tableOf(Message request) {
        return table == null ? "" : (String) request.getField(table);
    }

    /** Calls a unary method. It may throw an {@link ApiException}, or fail its stage with one. */
    @SuppressWarnings("unchecked")
    CompletionStage<? extends Message> callUnary(Message request, Call call) {
        return (CompletionStage<? extends Message>) invoke(request, call);
    }

    /** Calls a server-streaming method. It may throw an {@link ApiException}, or fail its stream with one. */
    @SuppressWarnings("unchecked")
    Source<? extends Message, NotUsed> callStreaming(Message request, Call call) {
        return (Source<? extends Message, NotUsed>) invoke(request, call);
    }

    private Object invoke(Message request, Call call) {
        if (isOwnApi) {
            UnknownFields.reject(request);
        }
        try {
            return (Object) javaMethod.invokeExact((Object) service.apply(call), (Object) request);
        } catch (RuntimeException | Error failure) {
            throw failure;
        } catch (Throwable checked) {
            throw new IllegalStateException(checked);
        }
    }
}
