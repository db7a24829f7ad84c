package io.aitta.tools.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.SingleNodeFixture;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Checks that arguments are used exactly as typed, even if they look like an option or the name of a file. */
@Timeout(30)
class ArgumentsTest extends SingleNodeFixture {
    private final Shell shell = new Shell(endpoints());

    @Test
    void anArgumentThatBeginsWithAnAtSignIsNotReadAsAFile(@TempDir Path directory) throws Exception {
        String at = "@" + Files.writeString(directory.resolve("alice"), "--ttl\n1s\nhidden\n");
        shell.run("set", "handle", at).prints("OK\n");
        shell.run("get", "handle").prints(at + "\n");
        shell.run("ttl", "handle").prints("never\n");
        shell.run("set", at, "1", "--if-absent").prints("OK\n");
        shell.run("del", "handle", "--if-value", at).prints("removed 1 of 1\n");
        assertThat(shell.withInput("set b " + at + "\nget b\n").prompt().out()).isEqualTo("OK\n" + at + "\n");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "",
                " ",
                "@",
                "@@x",
                "-5",
                "\"a\"",
                "'",
                "\\n",
                "a\\",
                "$HOME",
                "${sys:user.name}",
                "%s%n",
                "a=b",
                "a,b",
                "#",
                "!!",
                "--",
                "-x",
                "-temp",
                "--ttl",
                "-h"
            })
    void aValueIsStoredUnchanged(String value) {
        shell.run("set", "--", "a", value).prints("OK\n");
        assertThat(aitta.client()
                        .table("default")
                        .get("a")
                        .await()
                        .orElseThrow()
                        .utf8())
                .isEqualTo(value);
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "@x", "-x", "-temp", "--ttl", "-h"})
    void theArgumentAfterAnOptionIsAlwaysItsValue(String value) {
        aitta.client().table("default").set("a", value).await();
        shell.run("del", "a", "--if-value", value).prints("removed 1 of 1\n");
    }

    @Test
    void aValueThatLooksLikeAnOptionDoesNotSelectATable() {
        shell.run("table", "create", "emp");
        shell.run("-t", "emp", "set", "a", "1");
        shell.run("del", "a", "-temp").fails(2, "");
        shell.run("-t", "emp", "get", "a").prints("1\n");
        shell.run("mset", "a", "1", "b", "-temp").fails(2, "");
        assertThat(shell.run("set", "a", "-temp").err()).contains("put -- before a key or value that begins with '-'");
    }

    @Test
    void bytesThatAreNotTextAreRejectedInsteadOfReplaced() {
        byte[] line = "set a \u00e9\n".getBytes(StandardCharsets.ISO_8859_1);
        var result = shell.withInput(line).prompt();
        assertThat(result.status()).isEqualTo(2);
        assertThat(result.err()).contains("not UTF-8 text", "--file or --hex");
        shell.run("get", "a").fails(1, "not found\n");
    }
}
