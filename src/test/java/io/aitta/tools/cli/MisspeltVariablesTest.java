package io.aitta.tools.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class MisspeltVariablesTest {
    @ParameterizedTest
    @CsvSource({
        "AITTA_ENDPOINT, AITTA_ENDPOINTS",
        "AITTA_BACKUP_KEYFILE, AITTA_BACKUP_KEY_FILE",
        "AITTA_BACKUP_KEY, AITTA_BACKUP_KEY_FILE",
        "AITTA_JVM_OPTS, AITTA_JAVA_OPTS",
        "AITTA_JAVA_OPTIONS, AITTA_JAVA_OPTS"
    })
    void aMisspeltVariableIsRejectedUnlessTheRightOneIsSet(String misspelt, String right) {
        assertThat(MisspeltVariables.problem(Map.of(misspelt, "x"), List.of("get")))
                .hasValueSatisfying(problem -> assertThat(problem).contains(misspelt + " has no effect", right + "?"));
        assertThat(MisspeltVariables.problem(Map.of(misspelt, "x", right, "x"), List.of("get")))
                .isEmpty();
    }

    @Test
    void aScriptMayPassItsOwnVariableAsAnOption() {
        assertThat(MisspeltVariables.problem(Map.of("AITTA_ENDPOINT", "a:1"), List.of("--endpoints=a:1", "get")))
                .isEmpty();
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "CLIENT_KEY",
                "CLIENT_CERT",
                "CLIENT_CA",
                "CLIENT_PORT",
                "TOKENS_FILE",
                "LOCK_TOKEN",
                "DB_PASSWORD",
                "BACKUP_KEEP",
                "BACKUP_LOCATION",
                "PORT",
                "HOST"
            })
    void otherVariablesAreLeftAlone(String name) {
        assertThat(MisspeltVariables.problem(Map.of("AITTA_" + name, "x"), List.of("get")))
                .isEmpty();
    }
}
