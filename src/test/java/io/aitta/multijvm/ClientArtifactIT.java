package io.aitta.multijvm;

import static io.aitta.multijvm.EmptyProject.AITTA_POM;
import static io.aitta.multijvm.EmptyProject.found;
import static io.aitta.multijvm.EmptyProject.snippet;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.testkit.AittaExtension;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/** The program in client/README.md runs in an empty project that has only the dependency from the guide. */
@Tag("packaging")
@Timeout(360)
class ClientArtifactIT {
    private static final Path PAGE = Path.of("docs/building/clients.md");
    private static final Path CLIENT_POM = Path.of("client", "pom.xml");

    @RegisterExtension
    static final AittaExtension aitta = AittaExtension.inProcess();

    @TempDir
    private Path dir;

    @Test
    void theDocumentedProgramRunsInAnEmptyProject() throws IOException {
        try (var project = new EmptyProject(dir, snippet(PAGE, "xml"))) {
            project.maven(CLIENT_POM, List.of("install"));
            String classPath = project.build();
            assertThat(classPath)
                    .contains("aitta-client")
                    .doesNotContain("scala", "pekko", "rocksdb", "jackson", "micrometer");

            Path program = project.write(
                    "Hello.java",
                    snippet(Path.of("client", "README.md"), "java")
                            .replace("127.0.0.1:7400", aitta.endpoint().toString()));
            var java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
            assertThat(project.run(List.of(java, "-cp", classPath, program.toString())))
                    .isEqualTo("hello\n");
        }
    }

    @Test
    void theClientHasTheVersionsOfTheServer() throws IOException {
        for (String property : List.of(
                "grpc.version", "protobuf.version", "jspecify.version", "jackson.version", "micrometer.version")) {
            String element = "<" + property + ">([^<]+)<";
            assertThat(found(element, CLIENT_POM)).as(property).isEqualTo(found(element, AITTA_POM));
        }
        assertThat(found("<artifactId>aitta-client</artifactId>\\s*<version>([^<]+)<", CLIENT_POM))
                .isEqualTo(found("<artifactId>aitta</artifactId>\\s*<version>([^<]+)<", AITTA_POM));
    }
}
