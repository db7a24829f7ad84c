package io.aitta.api.grpc;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.Descriptors.MethodDescriptor;
import com.google.protobuf.DynamicMessage;
import io.aitta.api.OpenServer;
import io.aitta.api.http.ApiRoute;
import io.aitta.api.http.HttpGuard.RequiredPermission;
import io.aitta.platform.security.AccessDenied;
import io.aitta.platform.security.Grant;
import io.aitta.platform.security.Principal;
import io.aitta.platform.security.TokenAuthorizer;
import io.aitta.platform.security.TokenFile;
import io.aitta.platform.security.Tokens;
import io.aitta.proto.v1.AdminProto;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Checks that each method of the Admin service needs the same permission by HTTP as by gRPC. If a check were missing on
 * one of the two ports, clients could use that port to get around the other.
 */
class HttpNeedsTest {
    @TempDir
    private Path dir;

    @Test
    void everyHttpRouteNeedsTheSamePermissionAsItsGrpcMethod() throws Exception {
        String token = Tokens.create();
        String monitorsToken = Tokens.create();
        var file = Files.write(
                dir.resolve("tokens"),
                List.of(
                        TokenFile.line("reader", token, Grant.parse("read-only")),
                        TokenFile.line("monitor", monitorsToken, Grant.parse("monitor"))));
        var authorizer = new TokenAuthorizer(TokenFile.read(file));
        var reader = authorizer.caller("Bearer " + token);
        var monitor = authorizer.caller("Bearer " + monitorsToken);
        var admin = AdminProto.getDescriptor().findServiceByName("Admin");
        var routes = ApiRoute.of(admin, (method, request, call) -> null);
        assertThat(routes).isNotEmpty();
        for (ApiRoute route : routes) {
            var method = admin.findMethodByName(route.name());
            var byGrpc = new RpcPermission(method);
            RequiredPermission expected = RequiredPermission.READ_AS_ADMIN;
            if (byGrpc.isAudited()) {
                expected = RequiredPermission.CHANGE;
            } else if (may(monitor, byGrpc, method)) {
                expected = RequiredPermission.READ;
            } else if (may(reader, byGrpc, method)) {
                expected = RequiredPermission.READ_DATA;
            }
            assertThat(route.need()).as(route.name()).isEqualTo(expected);
        }
    }

    private static boolean may(Principal caller, RpcPermission permission, MethodDescriptor method) {
        try {
            permission.require(
                    caller, DynamicMessage.getDefaultInstance(method.getInputType()), OpenServer.fakeCommands());
            return true;
        } catch (AccessDenied denied) {
            return false;
        }
    }
}
