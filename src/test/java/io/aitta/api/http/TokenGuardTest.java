package io.aitta.api.http;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.api.ApiException;
import io.aitta.api.http.HttpGuard.RequestedAction;
import io.aitta.api.http.HttpGuard.RequiredPermission;
import io.aitta.platform.security.Grant;
import io.aitta.platform.security.TokenAuthorizer;
import io.aitta.platform.security.TokenFile;
import io.aitta.platform.security.Tokens;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.apache.pekko.http.javadsl.model.AttributeKeys;
import org.apache.pekko.http.javadsl.model.HttpRequest;
import org.apache.pekko.http.javadsl.model.RemoteAddress;
import org.apache.pekko.http.javadsl.model.headers.Host;
import org.apache.pekko.http.javadsl.model.headers.RawHeader;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class TokenGuardTest {
    private static final String HERE = "127.0.0.1";
    private static final String ELSEWHERE = "10.0.0.7";

    private static final List<ApiRoute> ROUTES = ApiRoute.all((method, request, call) -> null);

    /** A method for each kind of permission. */
    private static final Map<RequiredPermission, String> METHODS = Map.of(
            RequiredPermission.NOTHING, "ListNodes",
            RequiredPermission.READ, "ListNodes",
            RequiredPermission.READ_DATA, "BrowseKeys",
            RequiredPermission.READ_AS_ADMIN, "GetSlowLog",
            RequiredPermission.CHANGE, "DrainNode");

    private final String admin = Tokens.create();
    private final String reader = Tokens.create();
    private final String owner = Tokens.create();
    private TokenAuthorizer access;
    private HttpGuard guard;

    @BeforeEach
    void makeGuard(@TempDir Path dir) throws Exception {
        var file = Files.write(
                dir.resolve("tokens"),
                List.of(
                        TokenFile.line("ops", admin, Grant.parse("admin")),
                        TokenFile.line("reader", reader, Grant.parse("read-only:mine")),
                        TokenFile.line("owner", owner, Grant.parse("admin:mine"))));
        access = new TokenAuthorizer(TokenFile.read(file));
        guard = new TokenGuard(access, HERE);
    }

    @Test
    void healthChecksNeedNoToken() {
        assertThat(rejection(ELSEWHERE, null, RequiredPermission.NOTHING, null)).isEmpty();
    }

    @Test
    void readingStateIsOpenOnThisMachineAndNeedsATokenElsewhere() {
        assertThat(rejection(HERE, null, RequiredPermission.READ, null)).isEmpty();
        assertThat(rejection(ELSEWHERE, null, RequiredPermission.READ, null)).contains("401 NO_TOKEN");
        assertThat(rejection(ELSEWHERE, "Bearer " + Tokens.create(), RequiredPermission.READ, null))
                .contains("401 UNKNOWN_TOKEN");
        assertThat(rejection(ELSEWHERE, "Bearer " + reader, RequiredPermission.READ, null))
                .isEmpty();
    }

    @Test
    void aLoopbackCallerNeedsATokenOnAPortThatOtherMachinesCanReach() {
        guard = new TokenGuard(access);
        assertThat(rejection(HERE, null, RequiredPermission.NOTHING, null)).isEmpty();
        assertThat(rejection(HERE, null, RequiredPermission.READ, null)).contains("401 NO_TOKEN");
        assertThat(rejection(HERE, "Bearer " + reader, RequiredPermission.READ, null))
                .isEmpty();
    }

    @Test
    void changesNeedAnAdministratorEvenFromThisMachine() {
        assertThat(rejection(HERE, null, RequiredPermission.CHANGE, null)).contains("401 NO_TOKEN");
        assertThat(rejection(HERE, "Bearer " + reader, RequiredPermission.CHANGE, "mine"))
                .contains("403 PERMISSION_DENIED");
        assertThat(rejection(HERE, "Bearer " + admin, RequiredPermission.CHANGE, null))
                .isEmpty();
    }

    @Test
    void adminOnlyQueriesNeedAnAdministratorOfAllTablesEvenFromThisMachine() {
        for (String from : List.of(HERE, ELSEWHERE)) {
            assertThat(rejection(from, null, RequiredPermission.READ_AS_ADMIN, null))
                    .contains("401 NO_TOKEN");
            assertThat(rejection(from, "Bearer " + reader, RequiredPermission.READ_AS_ADMIN, null))
                    .contains("403 PERMISSION_DENIED");
            assertThat(rejection(from, "Bearer " + owner, RequiredPermission.READ_AS_ADMIN, "mine"))
                    .contains("403 PERMISSION_DENIED");
            assertThat(rejection(from, "Bearer " + admin, RequiredPermission.READ_AS_ADMIN, null))
                    .isEmpty();
        }
    }

    @Test
    void keysNeedAReaderOfTheirTableEvenFromThisMachine() {
        assertThat(rejection(HERE, null, RequiredPermission.READ_DATA, "mine")).contains("401 NO_TOKEN");
        assertThat(rejection(HERE, "Bearer " + reader, RequiredPermission.READ_DATA, "mine"))
                .isEmpty();
        assertThat(rejection(HERE, "Bearer " + reader, RequiredPermission.READ_DATA, "other"))
                .contains("403 PERMISSION_DENIED");
        assertThat(rejection(HERE, "Bearer " + reader, RequiredPermission.READ_DATA, null))
                .contains("403 PERMISSION_DENIED");
    }

    @Test
    void aBrowserSendsTheTokenAsAPassword() {
        assertThat(rejection(ELSEWHERE, basic("anyone:" + admin), RequiredPermission.CHANGE, null))
                .isEmpty();
        assertThat(rejection(ELSEWHERE, basic("anyone:wrong"), RequiredPermission.READ, null))
                .contains("401 UNKNOWN_TOKEN");
        assertThat(rejection(ELSEWHERE, "Basic %%%", RequiredPermission.READ, null))
                .contains("401 NO_TOKEN");
    }

    private static String basic(String userAndPassword) {
        return "Basic " + Base64.getEncoder().encodeToString(userAndPassword.getBytes());
    }

    private Optional<String> rejection(String caller, String authorization, RequiredPermission need, String table) {
        var request = HttpRequest.create("/somewhere")
                .addHeader(Host.create(HERE))
                .addAttribute(AttributeKeys.remoteAddress, RemoteAddress.create(new InetSocketAddress(caller, 40_000)));
        if (authorization != null) {
            request = request.addHeader(RawHeader.create("Authorization", authorization));
        }
        var permission = ROUTES.stream()
                .filter(route -> route.name().equals(METHODS.get(need)))
                .findFirst()
                .orElseThrow()
                .permission();
        var wanted = new RequestedAction(
                need, "Something", user -> permission.requireTable(user, table == null ? "" : table));
        return guard.judge(request, wanted).rejection().map(TokenGuardTest::inShort);
    }

    private static String inShort(ApiException rejection) {
        return ApiServer.status(rejection) + " " + rejection.reason();
    }
}
