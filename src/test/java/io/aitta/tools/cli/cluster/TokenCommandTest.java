package io.aitta.tools.cli.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.ObjectMapper;
import io.aitta.platform.security.TokenAuthorizer;
import io.aitta.platform.security.TokenFile;
import io.aitta.platform.security.Tokens;
import io.aitta.tools.cli.Shell;
import io.aitta.tools.cli.command.ConnectionSecurity;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class TokenCommandTest {
    private final Shell shell = new Shell("127.0.0.1:1");

    @Test
    void thePrintedLineAuthenticatesThePrintedToken(@TempDir Path dir) throws Exception {
        var made =
                shell.run("-o", "json", "token", "create", "orders-app", "read-write:orders", "read-only:catalog,c.*");
        assertThat(made.status()).as(made.err()).isZero();
        var json = new ObjectMapper().readTree(made.out());
        String line = json.get("line").asText();
        String token = json.get("token").asText();
        assertThat(line)
                .startsWith("orders-app sha256:")
                .endsWith(" read-write:orders read-only:catalog read-only:c.* no-flush")
                .doesNotContain(token);
        var file = Files.writeString(dir.resolve("tokens"), line);
        assertThat(new TokenAuthorizer(TokenFile.read(file))
                        .caller("Bearer " + token)
                        .name())
                .isEqualTo("orders-app");
    }

    @Test
    void createCanWithholdScripts() {
        assertThat(shell.run("token", "create", "reports", "read-only", "--no-scripts")
                        .out())
                .endsWith(" read-only no-scripts\n");
    }

    @Test
    void hashPrintsTheHashOfTheTokenFile() {
        shell.withInput("abc\n")
                .run("token", "hash")
                .prints("sha256:ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad\n");
    }

    @Test
    void aByteOrderMarkIsNoPartOfAToken(@TempDir Path dir) throws Exception {
        String saved = "\ufeffabc\r\n";
        var file = Files.writeString(dir.resolve("token"), saved);

        assertThat(new ConnectionSecurity(false, "", file.toString(), "", "", false).token())
                .isEqualTo("abc");
        shell.withInput(saved).run("token", "hash").prints(Tokens.hashed("abc") + "\n");
    }

    @Test
    void anInvalidNameRoleOrTokenIsBadInput() {
        shell.run("token", "create", "a/b", "admin").fails(2, "beginning with a letter or digit\n");
        shell.run("token", "create", "ops", "root")
                .fails(2, "'root' is not a role; the roles are admin, read-write, read-only and monitor\n");
        shell.run("token", "create", "ops").fails(2, "see 'aitta token create --help'\n");
        shell.withInput("two words")
                .run("token", "hash")
                .fails(2, "standard input must be one token and nothing else\n");
    }

    @Test
    void anInvalidTokenOrCaFileIsBadInput(@TempDir Path dir) throws Exception {
        var two = Files.writeString(dir.resolve("two"), "one two");
        shell.run("--token-file", two.toString(), "get", "k").fails(2, "must hold one token and nothing else\n");
        assertThat(shell.run("--token-file", "/no/such", "get", "k").err()).contains("--token-file", "'/no/such'");
        assertThat(shell.run("--ca", two.toString(), "get", "k").err()).contains("--ca (or AITTA_CA)", two.toString());
    }
}
