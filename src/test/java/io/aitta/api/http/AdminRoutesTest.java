package io.aitta.api.http;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.collect.Lists;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Descriptors.MethodDescriptor;
import com.google.protobuf.Descriptors.ServiceDescriptor;
import com.google.protobuf.DynamicMessage;
import com.google.protobuf.Message;
import io.aitta.proto.v1.AdminProto;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

/**
 * Checks that all methods of the Admin service without streams can be called by HTTP, with the same requests as by
 * gRPC.
 */
class AdminRoutesTest {
    private static final ServiceDescriptor ADMIN = AdminProto.getDescriptor().findServiceByName("Admin");
    private static final List<MethodDescriptor> METHODS = ADMIN.getMethods().stream()
            .filter(method -> !method.isServerStreaming())
            .toList();

    private record Called(String method, Message request) {}

    private static final List<Called> called = new ArrayList<>();
    private static OpenHttpServer server;
    private static List<ApiRoute> routes;

    @BeforeAll
    static void open() {
        routes = ApiRoute.of(ADMIN, (method, request, call) -> {
            called.add(new Called(method.getName(), request));
            return CompletableFuture.completedFuture(DynamicMessage.getDefaultInstance(method.getOutputType()));
        });
        server = new OpenHttpServer(routes);
    }

    @AfterAll
    static void close() throws Exception {
        server.close();
    }

    @Test
    void everyMethodHasARoute() {
        assertThat(routes)
                .extracting(ApiRoute::name)
                .doesNotHaveDuplicates()
                .containsAll(METHODS.stream().map(MethodDescriptor::getName).toList());
    }

    @Test
    void everyMutationIsAPostThatNeedsPermission() {
        for (ApiRoute route : routes) {
            boolean isRequest = route.name().matches("(Get|List|Describe|Diff|Check)[A-Z].*");
            assertThat(route.method())
                    .as(route.name())
                    .isEqualTo(isRequest ? ApiRoute.Method.GET : ApiRoute.Method.POST);
            var asked = List.of("GetSlowLog", "GetTop", "GetDiskUsage", "ListUsers", "ListSettings")
                            .contains(route.name())
                    ? HttpGuard.RequiredPermission.READ_AS_ADMIN
                    : List.of("ListSnapshots", "ListWatches").contains(route.name())
                            ? HttpGuard.RequiredPermission.READ_DATA
                            : HttpGuard.RequiredPermission.READ;
            assertThat(route.need())
                    .as(route.name())
                    .isEqualTo(isRequest ? asked : HttpGuard.RequiredPermission.CHANGE);
        }
    }

    @Test
    void everyFieldOfARequestCanBeSetOverHttp() {
        for (ApiRoute route : routes) {
            var fields = route.request().getFields();
            setOverHttp(route, fields);
            if (!route.request().getRealOneofs().isEmpty()) {
                setOverHttp(route, Lists.reverse(fields));
            }
        }
    }

    /** Of fields that exclude one another, sets the first. */
    private void setOverHttp(ApiRoute route, List<FieldDescriptor> fields) {
        var expected = DynamicMessage.newBuilder(route.request());
        String path = ApiServer.PREFIX + route.path();
        var members = new ArrayList<String>();
        for (FieldDescriptor field : fields) {
            var oneof = field.getRealContainingOneof();
            if (oneof != null && expected.hasOneof(oneof)
                    || field.isRepeated()
                    || field.getJavaType() == FieldDescriptor.JavaType.MESSAGE) {
                continue;
            }
            Object value = some(field);
            expected.setField(field, value);
            if (route.variables().contains(field.getName())) {
                path = path.replace("{" + field.getName() + "}", String.valueOf(value));
            } else {
                members.add(
                        route.method() == ApiRoute.Method.GET
                                ? field.getName() + "=" + value
                                : '"' + field.getName() + "\":\"" + value + '"');
            }
        }
        called.clear();
        var response = route.method() == ApiRoute.Method.GET
                ? server.get(path + "?" + String.join("&", members))
                : server.post(path, "{" + String.join(",", members).replace("\"true\"", "true") + "}");
        assertThat(response.statusCode()).as(response.body()).isEqualTo(200);
        assertThat(called).containsExactly(new Called(route.name(), expected.build()));
    }

    private static Object some(FieldDescriptor field) {
        return switch (field.getJavaType()) {
            case STRING -> "some";
            case INT -> 7;
            case LONG -> 9L;
            case BOOLEAN -> true;
            case ENUM -> field.getEnumType().getValues().get(1);
            default -> throw new AssertionError(field + " needs an example here");
        };
    }
}
