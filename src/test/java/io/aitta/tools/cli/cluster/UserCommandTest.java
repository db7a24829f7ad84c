package io.aitta.tools.cli.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.SingleNodeFixture;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.platform.security.Tokens;
import io.aitta.proto.v1.AlterUserRequest;
import io.aitta.proto.v1.ChangeUserResponse;
import io.aitta.proto.v1.CreateUserRequest;
import io.aitta.proto.v1.ListUsersRequest;
import io.aitta.proto.v1.ListUsersResponse;
import io.aitta.proto.v1.RevokeUserRequest;
import io.aitta.proto.v1.User;
import io.aitta.tools.cli.Shell;
import io.grpc.Status;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/** The shared node has no authentication, so a proxy responds to changes. {@code SecuredIT} makes real ones. */
class UserCommandTest extends SingleNodeFixture {
    private static final ChangeUserResponse DONE = ChangeUserResponse.newBuilder()
            .setEpoch(7)
            .addWarnings("n3 is away")
            .build();

    @RegisterExtension
    final GrpcProxy proxy = new GrpcProxy(aitta.endpoint());

    private final Shell proxied = new Shell(proxy.endpoints());

    @Test
    void aLostResponseDoesNotLoseTheTokenAndNoNodeSeesIt() {
        proxy.stub(CreateUserRequest.class, DONE);
        proxy.loseNextResponse();

        var created = proxied.run("user", "create", "app", "read-only");

        assertThat(created.status()).as(created.err()).isZero();
        assertThat(created.err()).contains("n3 is away", "user app created, epoch 7");
        String token = created.out().strip();
        assertThat(proxy.requests(CreateUserRequest.class)).hasSize(2).allSatisfy(request -> {
            assertThat(request.getTokenHash()).isEqualTo(Tokens.hashed(token));
            assertThat(request.toString()).doesNotContain(token);
        });
    }

    @Test
    void theTokenIsPrintedIfTheOutcomeIsUnknown() {
        proxy.stub(CreateUserRequest.class, DONE);
        proxy.loseNextResponse();
        proxy.rejectNext(Status.Code.ALREADY_EXISTS, "USER_EXISTS", "it was altered meanwhile");

        var created = proxied.run("user", "create", "app", "read-only");

        created.fails(
                4,
                "repeat the command with --hash " + Tokens.hashed(created.out().strip()) + "\n");
    }

    @Test
    void aRevocationWhoseResponseWasLostSucceedsAlthoughTheUserIsGone() {
        proxy.stub(RevokeUserRequest.class, DONE);
        proxy.loseNextResponse();
        proxy.rejectNext(Status.Code.NOT_FOUND, "USER_NOT_FOUND", "there is no such user");

        proxied.run("user", "revoke", "app").prints("user app revoked, epoch 7\n");

        assertThat(proxy.requests(RevokeUserRequest.class))
                .extracting(RevokeUserRequest::getIfExists)
                .containsExactly(false, false, true);
    }

    @Test
    void canSaysYesOrNamesTheMissingGrant() {
        var cart = User.newBuilder()
                .setName("cart")
                .addGrants("read-write:orders/cart:,logs")
                .setNoFlush(true);
        proxy.stub(
                ListUsersRequest.class,
                ListUsersResponse.newBuilder().addUsers(cart).build());

        proxied.run("user", "can", "cart", "write", "orders", "cart:42").prints("yes\n");
        proxied.run("user", "can", "cart", "read", "orders", "user:7")
                .prints(1, "no: the user 'cart' lacks the grant 'read-only:orders/user:'\n");
        assertThat(proxied.run("user", "can", "cart", "flush", "logs").out())
                .startsWith("no: ")
                .contains("--flush");
        proxied.run("user", "can", "nobody", "admin").fails(2, "see 'aitta user list'\n");
    }

    @Test
    void alterSendsOnlyTheGivenOptions() {
        proxy.stub(AlterUserRequest.class, DONE);

        proxied.run("user", "alter", "app", "admin:a").prints("user app altered, epoch 7\n");
        proxied.run("user", "alter", "app", "--scripts").prints("user app altered, epoch 7\n");
        proxied.run("user", "alter", "app").fails(2, "give roles or an option; see 'aitta user alter --help'\n");

        var app = AlterUserRequest.newBuilder().setName("app");
        assertThat(proxy.requests(AlterUserRequest.class))
                .containsExactly(
                        app.clone().addGrants("admin:a").build(),
                        app.setNoScripts(false).build());
    }

    @Test
    void withoutAuthenticationNoUserIsCreatedAndTheListSaysSo() {
        var created = proxied.run("user", "create", "app", "read-only");

        created.prints(3, "");
        assertThat(created.err()).contains("AUTHENTICATION_OFF", "aitta.security.token-file");
        assertThat(proxied.run("user", "list").err()).contains("authentication is off");
        proxied.run("user", "revoke", "app").prints(1, "");
    }
}
