package io.aitta.api.admin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.common.NodeId;
import io.aitta.orchestrator.OrchestratorReply;
import io.aitta.orchestrator.TestViews;
import io.aitta.orchestrator.TopologyView;
import io.aitta.platform.health.ClusterHealth.NodeState;
import io.aitta.platform.security.Authorizer;
import io.aitta.platform.security.Grant;
import io.aitta.platform.security.TokenAuthorizer;
import io.aitta.platform.security.TokenFile;
import io.aitta.platform.security.Tokens;
import io.aitta.proto.v1.ListUsersRequest;
import io.aitta.proto.v1.OldToken;
import io.aitta.proto.v1.RevokeUserRequest;
import io.aitta.proto.v1.User;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class UserServiceTest {
    private static final User APP = User.newBuilder()
            .setName("app")
            .addGrants("read-only")
            .setTokenHash(Tokens.hashed("present"))
            .addOldTokens(
                    OldToken.newBuilder().setTokenHash(Tokens.hashed("expired")).setExpiresMillis(1))
            .addOldTokens(
                    OldToken.newBuilder().setTokenHash(Tokens.hashed("old")).setExpiresMillis(1L << 60))
            .build();

    private final TopologyView view = TestViews.of(PublicTopologyTest.cluster(3, Map.of("default", 1)).toBuilder()
            .put(APP)
            .build());
    private final FakeNodes nodes = new FakeNodes()
            .with("n001", NodeState.UP)
            .with("n002", NodeState.UP)
            .with("n003", NodeState.UP);
    private Authorizer access;

    @BeforeEach
    void readTokenFile(@TempDir Path dir) throws Exception {
        String line = TokenFile.line("root", "of the file", Grant.parse("admin"));
        access = new TokenAuthorizer(TokenFile.read(Files.writeString(dir.resolve("tokens"), line)));
    }

    @BeforeEach
    void letTheNodesApplyEachChange() {
        nodes.health.keySet().forEach(node -> nodes.report(node, report -> report.setAppliedEpoch(13)));
    }

    @Test
    void aRevocationThatMostNodesMayNeverLearnOfDoesNotSucceed() {
        nodes.with("n002", NodeState.UNREACHABLE).report(new NodeId("n003"), report -> report.setAppliedEpoch(12));
        var request = RevokeUserRequest.newBuilder().setName("app").build();

        var response = users().change(request, "app", Responses.withinMillis(100));

        assertThatThrownBy(response.toCompletableFuture()::join).hasMessageContaining("has reached only 1 of 3 nodes");
    }

    @Test
    void tokenHashesAreListedOnlyOnRequestAndNeverForTheTokenFile() {
        var plain = Responses.done(users().listUsers(ListUsersRequest.getDefaultInstance()));
        var withHashes = Responses.done(
                users().listUsers(ListUsersRequest.newBuilder().setHashes(true).build()));

        assertThat(plain.toString()).contains("app", "root", "expires_millis").doesNotContain("sha256");
        assertThat(withHashes.getUsersList())
                .containsExactly(APP.toBuilder().removeOldTokens(0).build());
        assertThat(withHashes.getTokenFileUsersList())
                .containsExactly(
                        User.newBuilder().setName("root").addGrants("admin").build());
        assertThat(PublicTopology.of(view.current()).toString()).doesNotContain("sha256");
    }

    @Test
    void theResponseSaysWhereARevocationHasNoEffect() {
        assertThat(revoke("app")).isEmpty();
        assertThat(revoke("root")).singleElement().asString().startsWith("the token file has a user 'root' too");

        nodes.with("n002", NodeState.UNREACHABLE);
        assertThat(revoke("app")).singleElement().asString().startsWith("these nodes cannot be reached: n002.");

        access = Authorizer.OPEN;
        assertThat(revoke("app")).first().asString().contains("lets anybody do anything");
    }

    private List<String> revoke(String name) {
        var request = RevokeUserRequest.newBuilder().setName(name).build();
        return Responses.done(users().change(request, name, Responses.withinMillis(60_000)))
                .getWarningsList();
    }

    private UserService users() {
        var commands = new AdminCommandSender(
                view, (command, deadline) -> CompletableFuture.completedFuture(new OrchestratorReply.Done(13, 0)));
        return new UserService(
                commands, view, nodes, new LiveStateCollector(nodes.agents, nodes), access, System::currentTimeMillis);
    }
}
