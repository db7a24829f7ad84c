package io.aitta.topology.rules;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.Message;
import io.aitta.platform.security.Tokens;
import io.aitta.proto.v1.AlterUserRequest;
import io.aitta.proto.v1.CreateUserRequest;
import io.aitta.proto.v1.OldToken;
import io.aitta.proto.v1.RevokeUserRequest;
import io.aitta.proto.v1.RotateTokenRequest;
import io.aitta.proto.v1.User;
import io.aitta.topology.ClusterLimits;
import io.aitta.topology.Epoch;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCodec;
import io.aitta.topology.TopologyCommand.ByAdmin;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;

class UserRulesTest {
    private Topology topology = new Topology(new Epoch(1), "c", List.of(), Map.of());
    private final List<String> history = new ArrayList<>();
    private long nowMillis = 1_000;

    @Test
    void aRepeatedCommandChangesNothing() {
        for (var command : List.of(create("app", "a"), rotate("b", 500), alter().addGrants("admin"))) {
            assertThat(decide(command)).isEqualTo("changed");
            nowMillis++;
            assertThat(decide(command)).isEqualTo("unchanged");
        }
        assertThat(expiries()).containsExactly(1_501L);
    }

    @Test
    void aNameAndATokenBelongToOneUser() {
        decide(create("app", "a"));
        decide(rotate("b", 500));

        assertThat(decide(create("app", "c"))).startsWith("USER_EXISTS: there is a user 'app'");
        assertThat(decide(create("app", "b").addGrants("admin"))).startsWith("USER_EXISTS: there is a user 'app'");
        for (var command : List.of(create("other", "a"), create("other", "b"), rotate("a", 0))) {
            assertThat(decide(command)).startsWith("USER_EXISTS: this is or was a token of user 'app'");
        }
    }

    @Test
    void anAlterationKeepsTheFieldsThatAreNotGiven() {
        decide(create("app", "a").setNoScripts(true));
        decide(rotate("b", 500));
        var expected = app().toBuilder();

        decide(alter().addGrants("read-write:x,y*"));
        assertThat(app()).isEqualTo(expected.setGrants(0, "read-write:x,y*").build());
        decide(alter().setNoScripts(false));
        assertThat(app()).isEqualTo(expected.setNoScripts(false).build());
        decide(alter().setEndOverlap(true));
        assertThat(app()).isEqualTo(expected.clearOldTokens().build());
    }

    @Test
    void theRoleMonitorIsForWholeTables() {
        assertThat(decide(create("app", "a").addGrants("monitor:t/cart:"))).startsWith("BAD_USER");
        decide(create("app", "a").addGrants("monitor:t"));
        assertThat(app().getGrantsList()).contains("monitor:t");
    }

    @Test
    void onlyAWriterFromBeforeClusterVersion6KeepsTheRightToFlush() {
        // Such users have no no_flush, like those who were given the right.
        decide(create("app", "a").addGrants("read-write:t").setFlush(true));
        decide(create("reader", "r").setFlush(true));

        decide(alter().addGrants("read-write:t,u/cart:"));
        decide(alter().setName("reader").addGrants("read-write:t"));
        decide(create("new", "n").addGrants("read-write:t"));
        decide(create("trusted", "t").addGrants("read-write:t").setFlush(true));
        assertThat(topology.users())
                .filteredOn(user -> !user.getNoFlush())
                .map(User::getName)
                .containsExactly("app", "trusted");
    }

    @Test
    void aRotationEndsAllOlderTokensWithinItsOverlapAndExtendsNone() {
        decide(create("app", "a"));
        decide(rotate("b", 100));
        decide(rotate("c", 900));
        assertThat(expiries()).containsExactly(1_100L, 1_900L);

        nowMillis = 1_200;
        decide(rotate("d", 300));
        assertThat(expiries()).containsExactly(1_500L, 1_500L);

        decide(rotate("e", 300));
        decide(rotate("f", 300));
        assertThat(decide(rotate("g", 300))).startsWith("TOO_MANY_USERS: user 'app' has 4 old tokens");

        decide(rotate("g", 0));
        assertThat(expiries()).isEmpty();
        assertThat(app().getTokenHash()).isEqualTo(Tokens.hashed("g"));
    }

    @Test
    void aCertificateIdentityBelongsToOneUserWhoHasNoToken() {
        assertThat(decide(certified("app", "CN=app"))).isEqualTo("changed");
        assertThat(decide(certified("app", "CN=app"))).isEqualTo("unchanged");
        assertThat(decide(certified("web", "spiffe://example.org/web"))).isEqualTo("changed");

        assertThat(decide(certified("other", "CN=app"))).startsWith("USER_EXISTS: user 'app' has this certificate");
        for (var command : List.of(
                rotate("a", 0),
                create("other", "a").setCertificate("CN=other"),
                certified("other", "CN=other").setExpiresMillis(1),
                certified("other", "other"),
                certified("other", "CN=other,O=Shop"),
                certified("other", "spiffe://example.org/*"),
                certified("other", "spiffe://example.org"),
                certified("other", Tokens.hashed("a")))) {
            assertThat(decide(command)).startsWith("BAD_USER");
        }
    }

    @Test
    void anOverlapDoesNotExtendAnExpiry() {
        decide(create("app", "a").setExpiresMillis(1_200));
        decide(rotate("b", 500).setExpiresMillis(9_000));

        assertThat(expiries()).containsExactly(1_200L);
        assertThat(app().getExpiresMillis()).isEqualTo(9_000);
        assertThat(decide(rotate("b", 500).setExpiresMillis(9_999))).startsWith("USER_EXISTS");
        assertThat(decide(rotate("c", 0).setExpiresMillis(-1))).startsWith("BAD_USER");
    }

    private static CreateUserRequest.Builder certified(String name, String identity) {
        return CreateUserRequest.newBuilder()
                .setName(name)
                .addGrants("read-only")
                .setCertificate(identity);
    }

    @Test
    void theHistoryHasNamesOnly() {
        decide(create("app", "a"));
        decide(alter().addGrants("admin"));
        decide(rotate("b", 1));
        var revoke = RevokeUserRequest.newBuilder().setName("app");
        decide(revoke);

        assertThat(topology.users()).isEmpty();
        assertThat(decide(revoke)).startsWith("USER_NOT_FOUND");
        assertThat(decide(revoke.setIfExists(true))).isEqualTo("unchanged");
        assertThat(history)
                .containsExactly(
                        "user 'app' was created",
                        "user 'app' was altered",
                        "user 'app' got a new token",
                        "user 'app' was revoked");
    }

    @Test
    void theNumberOfUsersIsLimitedAndTheySurviveEncoding() {
        fill(ClusterLimits.MAX_USERS - 1, "read-write:orders");

        assertThat(decide(create("app", "a"))).isEqualTo("changed");
        assertThat(decide(create("more", "b"))).startsWith("TOO_MANY_USERS: a cluster has at most 1000 users");
        byte[] encoded = TopologyCodec.encode(topology);
        assertThat(encoded.length).isLessThan(50_000);
        assertThat(TopologyCodec.decode(encoded).users()).isEqualTo(topology.users());
    }

    @Test
    void theSizeOfUsersIsLimitedButALeakedTokenCanStillBeReplaced() {
        String large = "admin:" + "t,".repeat(500) + "t";
        decide(create("app", "a"));
        fill(230, large);
        String outcome = "changed";
        for (int i = 0; i < 20 && outcome.equals("changed"); i++) {
            outcome = decide(create("more" + i, "more" + i).addGrants(large));
        }

        assertThat(outcome).startsWith("TOO_MANY_USERS: all users together");
        assertThat(decide(rotate("b", 0))).isEqualTo("changed");
    }

    private void fill(int users, String grant) {
        var next = topology.toBuilder();
        for (int i = 0; i < users; i++) {
            next.put(User.newBuilder()
                    .setName("u" + i)
                    .addGrants(grant)
                    .setTokenHash(Tokens.hashed("u" + i))
                    .build());
        }
        topology = next.build();
    }

    private String decide(Message.Builder command) {
        var decision = TopologyState.decide(topology, new ByAdmin(command.build(), Set.of(), 1, nowMillis));
        if (decision instanceof Decision.Changed changed) {
            topology = changed.next();
            history.addAll(changed.changes());
            return "changed";
        }
        return decision instanceof Decision.Rejected no
                ? no.rejection().reason() + ": " + no.rejection().message()
                : "unchanged";
    }

    private User app() {
        return topology.user("app").orElseThrow();
    }

    private List<Long> expiries() {
        return app().getOldTokensList().stream().map(OldToken::getExpiresMillis).toList();
    }

    private static CreateUserRequest.Builder create(String name, String token) {
        return CreateUserRequest.newBuilder()
                .setName(name)
                .addGrants("read-only")
                .setTokenHash(Tokens.hashed(token));
    }

    private static AlterUserRequest.Builder alter() {
        return AlterUserRequest.newBuilder().setName("app");
    }

    private static RotateTokenRequest.Builder rotate(String token, long overlapMillis) {
        return RotateTokenRequest.newBuilder()
                .setName("app")
                .setTokenHash(Tokens.hashed(token))
                .setOverlapMillis(overlapMillis);
    }
}
