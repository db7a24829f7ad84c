package io.aitta.api.http;

import com.google.api.AnnotationsProto;
import com.google.protobuf.ByteString;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Descriptors.MethodDescriptor;
import com.google.protobuf.Descriptors.ServiceDescriptor;
import com.google.protobuf.Message;
import io.aitta.api.Call;
import io.aitta.api.ProtoOptions;
import io.aitta.api.grpc.GrpcServer;
import io.aitta.api.grpc.RpcPermission;
import io.aitta.proto.v1.Access;
import io.aitta.proto.v1.AdminProto;
import io.aitta.proto.v1.HttpProto;
import io.aitta.proto.v1.KvProto;
import io.aitta.proto.v1.LockProto;
import io.aitta.proto.v1.OptionsProto;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * One operation under {@code /aitta/v1}, with everything that the server and the OpenAPI document need to know. The
 * options of its method in the .proto file define it. The request's fields come from the path, the query (GET) or the
 * JSON body (POST, PUT). Routes for a key carry a raw value instead, see {@link KeyCodec}.
 *
 * @param path below {@code /aitta/v1}, such as {@code /nodes/{node}/drain}; names in braces are fields of the request
 * @param need the kind of permission that the caller needs
 * @param table the name of the request field that holds the table on which the caller needs the permission; empty if
 *     there is no such field
 */
public record ApiRoute(
        MethodDescriptor rpc,
        Method method,
        String path,
        HttpGuard.RequiredPermission need,
        RpcPermission permission,
        String table,
        Calls calls) {
    private static final Pattern VARIABLE = Pattern.compile("\\{([a-z_]+)}");
    private static final String KEY = "{key}";
    private static final ByteString SLASH = ByteString.copyFromUtf8("/");

    public enum Method {
        GET,
        POST,
        PUT,
        DELETE
    }

    /** Calls a method of a service. Never blocks. If it throws or its stage fails, the client gets that error. */
    @FunctionalInterface
    public interface Calls {
        /**
         * @param request a message of the method's request type
         * @return a message of the method's response type
         */
        CompletionStage<? extends Message> call(MethodDescriptor method, Message request, Call call);
    }

    public ApiRoute {
        if (!path.startsWith("/") || path.endsWith("/")) {
            throw new IllegalArgumentException("a path begins with / and does not end with one: " + path);
        }
        for (String variable : variables(path)) {
            FieldDescriptor field = rpc.getInputType().findFieldByName(variable);
            if (field == null || field.isRepeated() || field.getJavaType() == FieldDescriptor.JavaType.MESSAGE) {
                throw new IllegalArgumentException(path + ": " + variable + " is no single field of "
                        + rpc.getInputType().getFullName());
            }
        }
    }

    /** All routes of a node: the methods of the services {@code Kv}, {@code Locking}, {@code Admin} and {@code Http}. */
    public static List<ApiRoute> all(Calls calls) {
        return Stream.of(
                        KvProto.getDescriptor(),
                        LockProto.getDescriptor(),
                        AdminProto.getDescriptor(),
                        HttpProto.getDescriptor())
                .flatMap(file -> of(file.getServices().get(0), calls).stream())
                .toList();
    }

    /** The methods of a service that have the option {@code google.api.http}, in the order of the .proto file. */
    public static List<ApiRoute> of(ServiceDescriptor service, Calls calls) {
        return service.getMethods().stream()
                .filter(method -> ProtoOptions.has(method, AnnotationsProto.http))
                .map(method -> of(method, calls))
                .toList();
    }

    private static ApiRoute of(MethodDescriptor rpc, Calls calls) {
        var http = ProtoOptions.get(rpc, AnnotationsProto.http);
        var access = ProtoOptions.get(rpc, OptionsProto.access);
        var method = Method.valueOf(http.getPatternCase().name());
        String path = switch (method) {
            case GET -> http.getGet();
            case POST -> http.getPost();
            case PUT -> http.getPut();
            case DELETE -> http.getDelete();
        };
        return new ApiRoute(
                rpc,
                method,
                path.substring(ApiServer.PREFIX.length()).replace("{key=**}", KEY),
                need(rpc, method, access.getRole()),
                new RpcPermission(rpc),
                access.getTable(),
                calls);
    }

    /** A read of keys may be a POST, because its request is too large for a URL. Any other POST is a command. */
    private static HttpGuard.RequiredPermission need(MethodDescriptor rpc, Method method, Access.Role role) {
        if (role == Access.Role.ROLE_READ_WRITE) {
            return HttpGuard.RequiredPermission.WRITE_DATA;
        } else if (isForData(rpc)) {
            return HttpGuard.RequiredPermission.READ_DATA;
        } else if (method != Method.GET) {
            return HttpGuard.RequiredPermission.CHANGE;
        }
        return switch (role) {
            case ROLE_ANY_TOKEN, ROLE_MONITOR -> HttpGuard.RequiredPermission.READ;
            case ROLE_READ_ONLY -> HttpGuard.RequiredPermission.READ_DATA;
            default -> HttpGuard.RequiredPermission.READ_AS_ADMIN;
        };
    }

    /** The unique name of the operation, such as {@code DrainNode}. */
    public String name() {
        return rpc.getName();
    }

    /** One human-readable sentence that says what the operation does. */
    String summary() {
        return ProtoOptions.get(rpc, OptionsProto.summary);
    }

    public Descriptor request() {
        return rpc.getInputType();
    }

    Descriptor response() {
        return rpc.getOutputType();
    }

    /** @throws io.aitta.platform.security.AccessDenied if the caller lacks the permission for the request */
    CompletionStage<? extends Message> respond(Message request, Call call) {
        Message narrowed = permission.narrowed(call.caller(), request);
        permission.require(call.caller(), narrowed);
        return calls.call(rpc, narrowed, call);
    }

    /** Whether the route is for keys, leases or locks. Ending those of another user is administration. */
    boolean isForData() {
        return isForData(rpc);
    }

    private static boolean isForData(MethodDescriptor rpc) {
        return GrpcServer.isForData(rpc)
                && ProtoOptions.get(rpc, OptionsProto.access).getRole() != Access.Role.ROLE_ADMIN;
    }

    /** Whether the route reads or writes one key. The key is the rest of the path, slashes included. */
    boolean isForKey() {
        return path.endsWith(KEY);
    }

    /** The names of the request fields that appear in the path, in order. */
    List<String> variables() {
        return variables(path);
    }

    private static List<String> variables(String path) {
        return VARIABLE.matcher(path).results().map(found -> found.group(1)).toList();
    }

    /**
     * @param segments the segments of a path below {@code /aitta/v1}, percent-decoded, including empty ones
     * @return the values of the variables, in order; empty if the path does not match
     */
    Optional<List<ByteString>> match(List<ByteString> segments) {
        String[] own = path.substring(1).split("/");
        // "a/b", "a//b" and "a/b/" are different keys. In other paths, extra slashes mean nothing.
        List<ByteString> given = isForKey()
                ? joinedFrom(own.length - 1, segments)
                : segments.stream().filter(segment -> !segment.isEmpty()).toList();
        if (own.length != given.size()) {
            return Optional.empty();
        }
        var values = new ArrayList<ByteString>();
        for (int i = 0; i < own.length; i++) {
            if (VARIABLE.matcher(own[i]).matches()) {
                values.add(given.get(i));
            } else if (!own[i].equals(given.get(i).toStringUtf8())) {
                return Optional.empty();
            }
        }
        return Optional.of(values);
    }

    /** Merges the segments from index {@code first} onward into one. */
    private static List<ByteString> joinedFrom(int first, List<ByteString> segments) {
        if (segments.size() <= first) {
            return segments;
        }
        var joined = new ArrayList<>(segments.subList(0, first));
        joined.add(segments.stream()
                .skip(first)
                .reduce((left, right) -> left.concat(SLASH).concat(right))
                .orElseThrow());
        return joined;
    }
}
