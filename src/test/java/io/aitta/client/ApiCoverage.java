package io.aitta.client;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Descriptors.GenericDescriptor;
import com.google.protobuf.Descriptors.MethodDescriptor;
import com.google.protobuf.Message;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.proto.v1.AdminProto;
import io.aitta.proto.v1.KvProto;
import io.aitta.proto.v1.LockProto;
import io.grpc.ForwardingServerCallListener.SimpleForwardingServerCallListener;
import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import io.grpc.protobuf.ProtoMethodDescriptorSupplier;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;

/**
 * Checks that a client can send all that the .proto files offer: each call of Kv and Locking, each field of their
 * requests, and the calls for tables. A program uses all of the client's public API through this proxy, which records
 * what is sent. So a new call or field fails the check until all clients have it, or until it is listed here.
 */
public final class ApiCoverage implements AutoCloseable {
    private static final String FOR_OPERATORS = "it is for operators, who have the command line and the dashboard";

    /** What no client needs to send, and why. */
    private static final Map<String, String> OMITTED_BY_ALL = Map.ofEntries(
            Map.entry("Kv.Scan", "ScanPage returns the same, and each of its pages can be retried"),
            Map.entry("Kv.ListLeases", FOR_OPERATORS),
            Map.entry("Kv.DescribeLease", FOR_OPERATORS),
            Map.entry("Kv.EndLease", FOR_OPERATORS),
            Map.entry("Locking.ListLocks", FOR_OPERATORS),
            Map.entry("Locking.DescribeLock", FOR_OPERATORS),
            Map.entry("Locking.EndLock", FOR_OPERATORS),
            Map.entry("Locking.Renew", "clients send it only after a late grant, and if a node rejects RenewAll"),
            Map.entry(
                    "CloseSnapshotRequest.take_request_id",
                    "clients send it only after a TakeSnapshot without a response"),
            Map.entry(
                    "Position.partition",
                    "clients return positions as they got them, and the only partition here is number 0"));

    /** What the Java client does not send, and why. */
    public static final Map<String, String> OMITTED_BY_JAVA =
            Map.of("RequestHeader.request_id", "its write session also applies each write once, and costs less");

    /** What the Python and Node.js clients do not send, and why. */
    public static final Map<String, String> OMITTED_BY_PACKAGES = Map.of(
            "Kv.Pipeline", "it only carries other calls, which these clients send as gRPC calls",
            "RequestHeader.session", "request_id applies each write once",
            "RequestHeader.acknowledgement", "FAST is ignored in a write with a request_id, which each write has",
            "RequestHeader.epoch", "the epoch of a response tells the client to fetch the topology",
            "KeyValue.collection", "it is for the rows of `aitta export`, which `aitta import` reads");

    private final Set<String> sent = ConcurrentHashMap.newKeySet();
    private final GrpcProxy proxy;

    public ApiCoverage(Endpoint node) {
        proxy = new GrpcProxy(node, 1, server -> server.intercept(new Recorder()));
    }

    /** The endpoint to give to the client. */
    public String endpoint() {
        return proxy.endpoints();
    }

    /** @param omitted the reason for each call or field that this client lacks on purpose */
    public void assertComplete(String program, Map<String, String> omitted) {
        var excused = new TreeSet<>(OMITTED_BY_ALL.keySet());
        excused.addAll(omitted.keySet());
        assertThat(required(Set.of())).as("the API has all that is listed").containsAll(excused);
        assertThat(required(excused).stream().filter(name -> !sent.contains(name)))
                .as("the calls and fields that %s has not sent", program)
                .isEmpty();
    }

    @Override
    public void close() {
        proxy.close();
    }

    /** The names of all calls and fields, without the excused ones and those that can only be reached through them. */
    private static Set<String> required(Set<String> excused) {
        var names = new TreeSet<String>();
        for (var file : List.of(KvProto.getDescriptor(), LockProto.getDescriptor())) {
            for (MethodDescriptor method : file.getServices().get(0).getMethods()) {
                if (!excused.contains(name(method))) {
                    names.add(name(method));
                    addFields(method.getInputType(), excused, names);
                }
            }
        }
        var admin = AdminProto.getDescriptor().findServiceByName("Admin");
        Stream.of("CreateTable", "ListTables", "DropTable")
                .forEach(method -> names.add(name(admin.findMethodByName(method))));
        return names;
    }

    private static void addFields(Descriptor message, Set<String> excused, Set<String> names) {
        for (FieldDescriptor field : message.getFields()) {
            boolean isNew = !excused.contains(name(field)) && names.add(name(field));
            if (isNew && field.getJavaType() == FieldDescriptor.JavaType.MESSAGE) {
                addFields(field.getMessageType(), excused, names);
            }
        }
    }

    private static String name(GenericDescriptor descriptor) {
        return descriptor.getFullName().replace("aitta.v1.", "");
    }

    private void recordFields(Object value) {
        if (value instanceof Collection<?> repeated) {
            repeated.forEach(this::recordFields);
        } else if (value instanceof Message message) {
            message.getAllFields().forEach((field, inner) -> {
                sent.add(name(field));
                recordFields(inner);
            });
        }
    }

    private final class Recorder implements ServerInterceptor {
        @Override
        public <Q, R> ServerCall.Listener<Q> interceptCall(
                ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> next) {
            var schema =
                    (ProtoMethodDescriptorSupplier) call.getMethodDescriptor().getSchemaDescriptor();
            sent.add(name(schema.getMethodDescriptor()));
            return new SimpleForwardingServerCallListener<>(next.startCall(call, headers)) {
                @Override
                public void onMessage(Q request) {
                    recordFields(request);
                    super.onMessage(request);
                }
            };
        }
    }
}
