package io.aitta.api.grpc;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.Any;
import com.google.protobuf.ByteString;
import com.google.protobuf.DescriptorProtos.FileDescriptorProto;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.FileDescriptor;
import com.google.protobuf.DynamicMessage;
import com.google.protobuf.UnknownFieldSet;
import grpc.reflection.v1alpha.reflection.ReflectionProto;
import io.aitta.api.ApiException;
import io.aitta.api.Eventually;
import io.aitta.api.OpenServer;
import io.aitta.proto.v1.ErrorReason;
import io.grpc.CallOptions;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.StreamObserver;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("slow")
class ReflectionTest {
    private static final Descriptor REQUEST =
            ReflectionProto.javaDescriptor().findMessageTypeByName("ServerReflectionRequest");
    private static final Descriptor RESPONSE =
            ReflectionProto.javaDescriptor().findMessageTypeByName("ServerReflectionResponse");

    private final OpenServer open = new OpenServer();

    @AfterEach
    void close() throws Exception {
        open.close();
    }

    @Test
    void aGenericClientCanListTheServicesAndReadTheirFiles() throws Exception {
        var client = new Client();
        client.ask(DynamicMessage.newBuilder(REQUEST)
                .setField(REQUEST.findFieldByName("list_services"), "*")
                .build()
                .toByteArray());
        Eventually.holds(() -> assertThat(client.responses).hasSize(1));
        assertThat(DynamicMessage.parseFrom(RESPONSE, client.responses.get(0)).toString())
                .contains("aitta.v1.Kv", "aitta.v1.Admin", "aitta.v1.Backup", "grpc.health.v1.Health");
        client.ask(DynamicMessage.newBuilder(REQUEST)
                .setField(REQUEST.findFieldByName("file_containing_symbol"), "aitta.v1.Kv")
                .build()
                .toByteArray());
        Eventually.holds(() -> assertThat(client.responses).hasSize(2));
        assertThat(DynamicMessage.parseFrom(RESPONSE, client.responses.get(1)).toString())
                .contains("MultiGetRequest");
    }

    /** Like grpcurl, which knows no types but those that reflection gives it. */
    @Test
    void everyErrorDetailCanBeDecoded() throws Exception {
        var status =
                ApiException.inField(ErrorReason.OVERLOADED, "key", "try again").toStatus();
        var decoded = new ArrayList<String>();
        for (Any detail : status.getDetailsList()) {
            String name = detail.getTypeUrl().substring(detail.getTypeUrl().indexOf('/') + 1);
            decoded.add(name + " " + DynamicMessage.parseFrom(lookUp(name), detail.getValue()));
        }
        assertThat(decoded)
                .satisfiesExactly(
                        info -> assertThat(info).contains("google.rpc.ErrorInfo", "reason: \"OVERLOADED\""),
                        bad -> assertThat(bad).contains("google.rpc.BadRequest", "field: \"key\""),
                        retry -> assertThat(retry).contains("google.rpc.RetryInfo", "nanos: 50000000"));
    }

    private Descriptor lookUp(String type) throws Exception {
        return file("file_containing_symbol", type).findMessageTypeByName(type.substring(type.lastIndexOf('.') + 1));
    }

    /** Fetches a file and its imports. */
    private FileDescriptor file(String requestField, String name) throws Exception {
        var client = new Client();
        client.ask(DynamicMessage.newBuilder(REQUEST)
                .setField(REQUEST.findFieldByName(requestField), name)
                .build()
                .toByteArray());
        Eventually.holds(() -> assertThat(client.responses).hasSize(1));
        var files = (DynamicMessage) DynamicMessage.parseFrom(RESPONSE, client.responses.get(0))
                .getField(RESPONSE.findFieldByName("file_descriptor_response"));
        var encoded = (List<?>) files.getField(files.getDescriptorForType().findFieldByName("file_descriptor_proto"));
        assertThat(encoded).as("files for " + name).isNotEmpty();
        var file = FileDescriptorProto.parseFrom((ByteString) encoded.get(0));
        var imports = new ArrayList<FileDescriptor>();
        for (String imported : file.getDependencyList()) {
            imports.add(file("file_by_filename", imported));
        }
        return FileDescriptor.buildFrom(file, imports.toArray(FileDescriptor[]::new));
    }

    @Test
    void aStreamThatSendsTooMuchIsReset() {
        var client = new Client();
        client.ask(new byte[10 << 20]);
        Eventually.holds(() -> assertThat(client.ended).isNotNull());
        assertThat(Status.fromThrowable(client.ended).getCode()).isEqualTo(Status.Code.CANCELLED);
    }

    @Test
    void aRequestWithManyUnknownFieldsIsNotDecoded() {
        var fields = UnknownFieldSet.newBuilder();
        IntStream.range(1_000, 50_000).forEach(number -> fields.mergeVarintField(number, 0));
        var client = new Client();
        client.ask(fields.build().toByteArray());
        Eventually.holds(() -> assertThat(client.ended).isNotNull());
        assertThat(client.responses).isEmpty();
    }

    private final class Client implements StreamObserver<byte[]> {
        final List<byte[]> responses = new CopyOnWriteArrayList<>();
        volatile Throwable ended;
        private final StreamObserver<byte[]> requests;

        Client() {
            var method = MethodDescriptor.newBuilder(WireTest.Bytes.INSTANCE, WireTest.Bytes.INSTANCE)
                    .setType(MethodDescriptor.MethodType.BIDI_STREAMING)
                    .setFullMethodName("grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo")
                    .build();
            requests = ClientCalls.asyncBidiStreamingCall(open.channel.newCall(method, CallOptions.DEFAULT), this);
        }

        void ask(byte[] request) {
            requests.onNext(request);
        }

        @Override
        public void onNext(byte[] response) {
            responses.add(response);
        }

        @Override
        public void onError(Throwable failure) {
            ended = failure;
        }

        @Override
        public void onCompleted() {}
    }
}
