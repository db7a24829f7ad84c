package io.aitta.platform.security;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.OldToken;
import io.aitta.proto.v1.User;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicLong;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.Test;

class TokenAuthorizerTest {
    private final String old = Tokens.create();
    private final String young = Tokens.create();
    private final TokenAuthorizer access = new TokenAuthorizer(file("app " + Tokens.hashed(old) + " read-write:mine"));

    @Test
    void aTokenHasThePermissionsOfItsLine() {
        var caller = access.caller("Bearer " + old);
        assertThat(caller.name()).isEqualTo("app");
        assertThatCode(() -> caller.require(Role.READ_WRITE, "mine")).doesNotThrowAnyException();
        assertThat(denied(() -> caller.require(Role.READ_ONLY, "other")))
                .isEqualTo("PERMISSION_DENIED: the user 'app' lacks the grant 'read-only:other'");
        assertThat(denied(() -> caller.requireEverywhere(Role.ADMIN)))
                .isEqualTo("PERMISSION_DENIED: the user 'app' lacks the grant 'admin' for all tables");
    }

    @Test
    void aMissingAndAnUnknownTokenGetDifferentErrorsThatDoNotRepeatTheToken() {
        assertThat(denied(() -> access.caller(null))).startsWith(ErrorReason.NO_TOKEN + ": ");
        assertThat(denied(() -> access.caller("Basic " + old)))
                .startsWith(ErrorReason.NO_TOKEN + ": ")
                .doesNotContain(old);
        assertThat(denied(() -> access.caller("Bearer " + young)))
                .startsWith(ErrorReason.UNKNOWN_TOKEN + ": ")
                .doesNotContain(young);
        assertThat(denied(() -> access.caller("Bearer " + "x".repeat(100_000))))
                .startsWith(ErrorReason.UNKNOWN_TOKEN + ": ");
    }

    @Test
    void revokingATokenAffectsOpenConnections() {
        var caller = access.caller("bearer " + old);
        access.replace(file("app " + Tokens.hashed(young) + " read-write:mine"));
        assertThat(denied(() -> caller.require(Role.READ_WRITE, "mine"))).startsWith(ErrorReason.UNKNOWN_TOKEN + ": ");
        assertThat(denied(caller::requireKnown)).startsWith(ErrorReason.UNKNOWN_TOKEN + ": ");
        assertThatCode(() -> access.caller("Bearer " + young)).doesNotThrowAnyException();
    }

    @Test
    void changingARoleAffectsOpenConnections() {
        var caller = access.caller("Bearer " + old);
        access.replace(file("app " + Tokens.hashed(old) + " read-only:mine"));
        assertThatCode(() -> caller.require(Role.READ_ONLY, "mine")).doesNotThrowAnyException();
        assertThat(denied(() -> caller.require(Role.READ_WRITE, "mine")))
                .startsWith(ErrorReason.PERMISSION_DENIED + ": ");
    }

    @Test
    void changesOfAUserOfTheClusterAffectOpenConnections() {
        access.replaceUsers(List.of(user("ann", young, "read-write:hers").build()));
        var caller = access.caller("Bearer " + young);
        assertThat(caller.has(Role.READ_WRITE, "hers")).isTrue();

        access.replaceUsers(
                List.of(user("ann", young, "read-only").setNoScripts(true).build()));
        assertThat(caller.has(Role.READ_WRITE, "hers")).isFalse();
        assertThat(denied(caller::requireScripts)).startsWith("PERMISSION_DENIED");

        access.replace(file("other " + Tokens.hashed(old) + " admin"));
        assertThat(caller.has(Role.READ_ONLY, "any")).isTrue();

        access.replaceUsers(List.of(user("bob", young, "admin").build()));
        assertThat(denied(caller::requireKnown)).startsWith("UNKNOWN_TOKEN");
    }

    @Test
    void anOldTokenWorksUntilTheEndOfItsOverlap() {
        var clock = new AtomicLong(999);
        var timed = new TokenAuthorizer(file("root " + Tokens.hashed("root") + " admin"), true, clock::get);
        var overlap = OldToken.newBuilder().setTokenHash(Tokens.hashed(old)).setExpiresMillis(1_000);
        timed.replaceUsers(
                List.of(user("ann", young, "admin").addOldTokens(overlap).build()));
        var caller = timed.caller("Bearer " + old);

        clock.set(1_000);

        assertThat(denied(caller::requireKnown)).startsWith("UNKNOWN_TOKEN").contains("has expired");
        assertThat(denied(() -> timed.caller("Bearer " + old))).startsWith("UNKNOWN_TOKEN");
        assertThat(timed.caller("Bearer " + young).name()).isEqualTo("ann");
    }

    @Test
    void noClusterUserChangesThePermissionsOfATokenInTheFile() {
        access.replaceUsers(List.of(
                user("app", young, "admin").build(),
                user("thief", old, "read-only").build()));

        var ofFile = access.caller("Bearer " + old);
        assertThat(ofFile.name()).isEqualTo("app");
        assertThat(ofFile.has(Role.READ_WRITE, "mine")).isTrue();
        assertThat(ofFile.has(Role.READ_ONLY, "other")).isFalse();
        assertThat(access.caller("Bearer " + young).has(Role.ADMIN, "other")).isTrue();
    }

    @Test
    void withoutATopologyTheFileWorksAndOtherTokensMayBeRetried() {
        var starting = new TokenAuthorizer(file("root " + Tokens.hashed(old) + " admin"), false, () -> 0);

        assertThat(starting.caller("Bearer " + old).name()).isEqualTo("root");
        assertThat(denied(() -> starting.caller("Bearer " + young))).startsWith("STARTING");
        starting.replaceUsers(List.of());
        assertThat(denied(() -> starting.caller("Bearer " + young))).startsWith("UNKNOWN_TOKEN");
    }

    @Test
    void onlyAnAdministratorOfAllTablesReadsTheTableWithTheHashes() {
        for (String grant : List.of("read-only", "read-write", "admin:_meta", "admin:_*", "admin")) {
            access.replaceUsers(List.of(user("ann", young, grant).build()));
            assertThat(access.caller("Bearer " + young).has(Role.READ_ONLY, "_meta"))
                    .as(grant)
                    .isEqualTo(grant.equals("admin"));
        }
    }

    private static User.Builder user(String name, String token, String grant) {
        return User.newBuilder()
                .setName(name)
                .setTokenHash(Tokens.hashed(token))
                .addGrants(grant);
    }

    @Test
    void aTokenEndsAtItsExpiryAndOnlyTheLastOfANameIsAnnounced() {
        var clock = new AtomicLong(1_999);
        var timed = new TokenAuthorizer(
                file(
                        "ci " + Tokens.hashed("a") + " admin expires=1970-01-01T00:00:02Z",
                        "ci " + Tokens.hashed("b") + " admin expires=1970-01-01T00:00:09Z"),
                true,
                clock::get);
        timed.replaceUsers(List.of(User.newBuilder()
                .setName("app")
                .addGrants("admin")
                .setTokenHash(Tokens.hashed("c"))
                .setExpiresMillis(2_000)
                .build()));
        var callers = List.of(timed.caller("Bearer a"), timed.caller("Bearer c"));

        clock.set(2_000);
        callers.forEach(caller ->
                assertThatThrownBy(caller::requireKnown).hasMessageContaining("has expired, at 1970-01-01T00:00:02Z"));
        assertThat(timed.caller("Bearer b").isKnown()).isTrue();
        assertThat(TokenExpiries.of(timed.tokenFileUsers())).isEqualTo(Map.of("ci", 9_000L));
        assertThatThrownBy(() -> file("ci " + Tokens.hashed("a") + " admin expires=90d"))
                .hasMessageContaining("an expiry is a time such as");
    }

    private static TokenFile file(String... lines) {
        return TokenFile.parse(List.of(lines), "tokens");
    }

    private static String denied(ThrowingCallable request) {
        AccessDenied denied = catchThrowableOfType(AccessDenied.class, request);
        assertThat(denied).isNotNull();
        return denied.reason() + ": " + denied.getMessage();
    }
}
