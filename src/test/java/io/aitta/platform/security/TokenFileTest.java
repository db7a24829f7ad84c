package io.aitta.platform.security;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.platform.config.ConfigException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class TokenFileTest {
    private static final String TOKEN = Tokens.create();
    private static final String HASH = Tokens.hashed(TOKEN);

    @Test
    void aLinePrintedByTokenCreateIsValidInTheFile(@TempDir Path dir) throws Exception {
        var file = dir.resolve("tokens");
        String line = TokenFile.line("orders-app", TOKEN, Grant.parse("read-write:orders,orders.*"));
        Files.writeString(file, "# who may do what\n\n" + line + "\n");
        var holder = TokenFile.read(file).holderOf(Tokens.hashed(TOKEN)).orElseThrow();
        assertThat(holder.name()).isEqualTo("orders-app");
        assertThat(holder.has(Role.READ_WRITE, "orders")).isTrue();
        assertThat(holder.has(Role.READ_ONLY, "orders.2026")).isTrue();
        assertThat(holder.has(Role.READ_ONLY, "orders2")).isFalse();
        assertThat(holder.has(Role.ADMIN, "orders")).isFalse();
        assertThat(holder.has(Role.READ_ONLY, Grant.ALL)).isFalse();
    }

    @Test
    void aRoleWithoutTablesAppliesToAllTables() {
        var holder = one("ops " + HASH + " admin");
        assertThat(holder.has(Role.ADMIN, Grant.ALL)).isTrue();
        assertThat(holder.has(Role.READ_WRITE, "any")).isTrue();
    }

    @Test
    void aFileMayBeginWithAByteOrderMark(@TempDir Path dir) throws IOException {
        for (String start : List.of("\ufeff", "\ufeff# Saved on Windows\r\n")) {
            var file = Files.writeString(dir.resolve("tokens"), start + "ops " + HASH + " admin\r\n");
            assertThat(TokenFile.read(file).holderOf(HASH).map(TokenEntry::name))
                    .contains("ops");
        }
    }

    @Test
    void aTokenCanHaveSeveralRoles() {
        var holder = one("app " + HASH + " read-only read-write:mine");
        assertThat(holder.has(Role.READ_ONLY, "other")).isTrue();
        assertThat(holder.has(Role.READ_WRITE, "other")).isFalse();
        assertThat(holder.has(Role.READ_WRITE, "mine")).isTrue();
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            ops                | expected NAME HASH ROLE
            ops HASH           | expected NAME HASH ROLE
            ops HASH root      | 'root' is not a role; the roles are admin, read-write, read-only and monitor
            ops HASH admin:    | is not a table pattern
            ops HASH admin:a*b | is not a table pattern
            o/s HASH admin     | a user's name has
            ops plain admin    | the hash of a token is 'sha256:' and 64 hex digits
            """)
    void anInvalidLineIsNamed(String line, String complaint) {
        assertThatThrownBy(() -> TokenFile.parse(List.of("# first", line.replace("HASH", HASH)), "/etc/tokens"))
                .isInstanceOf(ConfigException.class)
                .hasMessageContainingAll("/etc/tokens:2: ", complaint);
    }

    @Test
    void aTokenThatWasWrittenDownUnhashedIsNotRepeated() {
        assertThatThrownBy(() -> TokenFile.parse(List.of("ops " + TOKEN + " admin"), "f"))
                .hasMessageNotContaining(TOKEN)
                .hasMessageContaining("f:1: ");
    }

    @Test
    void aTokenWithTwoHoldersAndAFileWithoutTokensAreRejected() {
        assertThatThrownBy(() -> TokenFile.parse(List.of("a " + HASH + " admin", "b " + HASH + " read-only"), "f"))
                .hasMessageContaining("f:2: the token of 'b' is listed twice");
        assertThatThrownBy(() -> TokenFile.parse(List.of("# none"), "f")).hasMessageContaining("f has no tokens");
        assertThatThrownBy(() -> TokenFile.read(Path.of("/no/such/file"))).hasMessageContaining("/no/such/file");
    }

    @Test
    void tokensAreLongRandomAndNeverTheSame() {
        assertThat(TOKEN).startsWith("aitta_").hasSize(6 + 43).isNotEqualTo(Tokens.create());
    }

    private static TokenEntry one(String line) {
        return TokenFile.parse(List.of(line), "f")
                .holderOf(Tokens.hashed(TOKEN))
                .orElseThrow();
    }
}
