package io.aitta.security;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import io.aitta.proto.v1.ErrorReason;
import java.util.List;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.Test;

class TokenAuthorizerTest {
    private final String old = Tokens.create();
    private final String young = Tokens.create();
    private final TokenAuthorizer access = new TokenAuthorizer(file("app " + Tokens.hashed(old) + " read-write:mine"));

    @Test
    void a_token_has_the_permissions_of_its_line() {
        var caller = access.caller("Bearer " + old);
        assertThat(caller.name()).isEqualTo("app");
        assertThatCode(() -> caller.require(Role.READ_WRITE, "mine")).doesNotThrowAnyException();
        assertThat(denied(() -> caller.require(Role.READ_ONLY, "other")))
                .isEqualTo("PERMISSION_DENIED: the token of 'app' lacks the role 'read-only' for the table 'other'");
        assertThat(denied(() -> caller.requireEverywhere(Role.ADMIN)))
                .isEqualTo("PERMISSION_DENIED: the token of 'app' lacks the role 'admin' for all tables");
    }

    @Test
    void no_token_and_an_unknown_one_are_told_apart_and_neither_is_repeated() {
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
    void revoking_a_token_affects_open_connections() {
        var caller = access.caller("bearer " + old);
        access.replace(file("app " + Tokens.hashed(young) + " read-write:mine"));
        assertThat(denied(() -> caller.require(Role.READ_WRITE, "mine"))).startsWith(ErrorReason.UNKNOWN_TOKEN + ": ");
        assertThat(denied(caller::requireKnown)).startsWith(ErrorReason.UNKNOWN_TOKEN + ": ");
        assertThatCode(() -> access.caller("Bearer " + young)).doesNotThrowAnyException();
    }

    @Test
    void changing_a_role_affects_open_connections() {
        var caller = access.caller("Bearer " + old);
        access.replace(file("app " + Tokens.hashed(old) + " read-only:mine"));
        assertThatCode(() -> caller.require(Role.READ_ONLY, "mine")).doesNotThrowAnyException();
        assertThat(denied(() -> caller.require(Role.READ_WRITE, "mine")))
                .startsWith(ErrorReason.PERMISSION_DENIED + ": ");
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
