package io.aitta.multijvm;

import static io.aitta.multijvm.EmptyProject.AITTA_POM;
import static io.aitta.multijvm.EmptyProject.found;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Prerequisites;
import io.aitta.Programs;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** What {@code tools/release} checks before it builds, in a git repository with copies of the files that it reads. */
@Timeout(120)
class ReleaseChecksIT {
    @TempDir
    Path dir;

    private String version;

    @BeforeEach
    void commitACopy() throws IOException {
        Prerequisites.require(Programs.find("git").isPresent(), "git");
        version = found("<artifactId>aitta</artifactId>\\s*<version>([^<]+)<", AITTA_POM);
        Files.createDirectories(dir.resolve("tree/client/node"));
        var result = shell("""
                (cd "$SOURCE" && cp -R pom.xml README.md CHANGELOG.md deploy docs tools "$TREE" && cp client/pom.xml "$TREE/client")
                cp "$SOURCE/client/node/package.json" "$TREE/client/node"
                git init -q && git add . && git commit -qm copy
                """);
        assertThat(result.status()).as(result.err()).isZero();
    }

    @Test
    void allFilesNameOneVersion() {
        var result = shell("tools/release --check");
        assertThat(result.out()).as(result.err()).startsWith("version " + version + ", commit ");
        assertThat(result.status()).isZero();
    }

    @Test
    void aNewVersionInThePomNamesTheFilesThatMustFollow() throws IOException {
        Path pom = dir.resolve("tree/pom.xml");
        Files.writeString(pom, Files.readString(pom).replaceFirst("<version>[^<]+", "<version>99.0.0"));
        assertRejected("tools/release", "the tree is not clean", "pom.xml");
        assertRejected(
                "git commit -qam raise && tools/release",
                "pom.xml has version 99.0.0, but:",
                "client/pom.xml: the version is " + version,
                "client/node/package.json: version is " + version,
                "Chart.yaml: version is " + version,
                "Chart.yaml: appVersion is " + version,
                "Dockerfile: VERSION is " + version,
                "compose.yaml: the image tag is " + version,
                "CHANGELOG.md: the first section is " + version);
    }

    @Test
    void aVersionIsReleasedFromOneCommitOnly() {
        assertThat(shell("git tag v" + version + " && tools/release --check").status())
                .isZero();
        assertRejected("git commit -qm later --allow-empty && tools/release", "is on another commit");
    }

    @Test
    void theReleaseScriptOverwritesNothing() {
        assertRejected("tools/release --output docs", "docs is not an empty directory");
    }

    private void assertRejected(String script, String... messages) {
        var result = shell(script);
        assertThat(result.err()).contains(messages);
        assertThat(result.status()).isEqualTo(1);
    }

    private Program.Result shell(String script) {
        var environment = Map.of(
                "SOURCE", Path.of("").toAbsolutePath().toString(),
                "TREE", dir.resolve("tree").toString(),
                "GIT_CONFIG_GLOBAL", "/dev/null",
                "GIT_AUTHOR_NAME", "test",
                "GIT_AUTHOR_EMAIL", "test@example.com",
                "GIT_COMMITTER_NAME", "test",
                "GIT_COMMITTER_EMAIL", "test@example.com");
        // In a git hook, these variables would lead to the project's own repository.
        String prefix = "unset GIT_DIR GIT_WORK_TREE GIT_INDEX_FILE; cd \"$TREE\"\n";
        try (var program = Program.of(dir, List.of("sh", "-ec", prefix + script), environment)) {
            return program.feed("").result();
        }
    }
}
