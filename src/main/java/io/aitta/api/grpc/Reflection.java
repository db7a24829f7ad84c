package io.aitta.api.grpc;

import com.google.protobuf.DescriptorProtos.FileDescriptorProto;
import com.google.protobuf.Descriptors.DescriptorValidationException;
import com.google.protobuf.Descriptors.FileDescriptor;
import com.google.protobuf.Descriptors.ServiceDescriptor;
import com.google.rpc.ErrorDetailsProto;
import grpc.reflection.v1alpha.reflection.ServerReflection$;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletionStage;
import org.apache.pekko.actor.ClassicActorSystemProvider;
import org.apache.pekko.grpc.ServiceDescription;
import org.apache.pekko.grpc.javadsl.ServerReflection;
import org.apache.pekko.http.javadsl.model.HttpRequest;
import org.apache.pekko.http.javadsl.model.HttpResponse;
import org.apache.pekko.japi.function.Function;
import org.apache.pekko.stream.javadsl.Flow;
import org.apache.pekko.util.ByteString;

/** Server reflection (v1alpha), implemented by Pekko gRPC. A stream is reset if its input exceeds a size limit. */
final class Reflection {
    /** Enough for hundreds of lookups. */
    private static final int MAX_BYTES = 32 << 10;

    /** Pekko gRPC decodes the requests, and an unknown field of four bytes takes a few hundred bytes of heap. */
    private static final int DECODED_BYTES_PER_BYTE = 64;

    private final String prefix = "/" + ServerReflection$.MODULE$.name() + "/";
    private final Function<HttpRequest, CompletionStage<HttpResponse>> handler;

    Reflection(ClassicActorSystemProvider system, List<ServiceDescriptor> services) {
        this.handler = ServerReflection.create(
                services.stream().map(Reflection::description).toList(), system);
    }

    private static ServiceDescription description(ServiceDescriptor service) {
        FileDescriptor files = importing(service, service.getFile(), ErrorDetailsProto.getDescriptor());
        return new ServiceDescription() {
            @Override
            public String name() {
                return service.getFullName();
            }

            @Override
            public FileDescriptor descriptor() {
                return files;
            }
        };
    }

    /**
     * Builds an empty file that only imports others. Pekko gRPC serves one file for each service, and its imports. The
     * types of error details travel in {@code Any}, so no file of the API imports them, but clients such as grpcurl
     * look them up to decode an error.
     */
    private static FileDescriptor importing(ServiceDescriptor service, FileDescriptor... imports) {
        var file = FileDescriptorProto.newBuilder().setName(service.getFullName() + ".imports.proto");
        Arrays.stream(imports).map(FileDescriptor::getName).forEach(file::addDependency);
        try {
            return FileDescriptor.buildFrom(file.build(), imports);
        } catch (DescriptorValidationException e) {
            throw new IllegalStateException("a file without definitions is always valid", e);
        }
    }

    boolean isForReflection(HttpRequest request) {
        return request.getUri().getPathString().startsWith(prefix);
    }

    /** Strips the encoding headers, which would enable unbounded compression and decompression. */
    CompletionStage<HttpResponse> handle(HttpRequest request, Http2Streams.Stream stream) throws Exception {
        // Pekko gRPC does not expose its buffer size, so charge the worst case for both request and response.
        stream.memory().add(DECODED_BYTES_PER_BYTE * MAX_BYTES);
        HttpRequest bounded = (HttpRequest) request.removeHeader("grpc-encoding")
                .removeHeader("grpc-accept-encoding")
                .transformEntityDataBytes(
                        Flow.of(ByteString.class).limitWeighted(MAX_BYTES, chunk -> (long) chunk.size()));
        return handler.apply(bounded);
    }
}
