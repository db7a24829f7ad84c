package io.aitta.multijvm;

import static io.aitta.multijvm.EmptyProject.AITTA_POM;
import static io.aitta.multijvm.EmptyProject.found;
import static io.aitta.multijvm.EmptyProject.snippet;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The documented examples of the test kit pass with the page's dependencies, in an empty project and with Spring Boot. */
@Tag("packaging")
@Timeout(360)
class TestKitArtifactIT {
    private static final Path PAGE = Path.of("docs/building/testing.md");
    private static final String JUNIT =
            "<dependency><groupId>org.junit.jupiter</groupId><artifactId>junit-jupiter</artifactId>"
                    + "<version>%s</version><scope>test</scope></dependency>";

    private static final String OWN_OR_ANNOTATIONS =
            "(aitta|junit|opentest4j|apiguardian|checker-qual|j2objc|error_prone_annotations)-.*";

    /** C2 would take more time than it saves. */
    private static final String SHORT_RUN = "-DargLine=-XX:TieredStopAtLevel=1";

    /** The project has a Pekko configuration of its own that would break a node, and no Logback. */
    private static final String ISOLATION_TEST = """
            import static org.junit.jupiter.api.Assertions.*;

            import io.aitta.testkit.AittaExtension;
            import java.net.HttpURLConnection;
            import java.net.URL;

            class IsolationTest {
                @org.junit.jupiter.api.extension.RegisterExtension
                static final AittaExtension aitta = AittaExtension.inProcess();

                @org.junit.jupiter.api.Test
                void theApplicationKeepsItsConfigurationAndLogging() throws Exception {
                    assertEquals("", com.typesafe.config.ConfigFactory.load().getString("pekko.cluster.downing-provider-class"));
                    assertNull(ClassLoader.getSystemResource("logback.xml"));
                    var url = new URL("http", "127.0.0.1", aitta.httpAddress().getPort(), "/aitta/v1/loggers");
                    assertEquals(501, ((HttpURLConnection) url.openConnection()).getResponseCode());
                }
            }
            """;

    /** It chooses Protobuf 4, JUnit 6, and other releases than ours of H2, gRPC, Netty, Jackson and Logback. */
    private static final String SPRING_BOOT = "<parent><groupId>org.springframework.boot</groupId>"
            + "<artifactId>spring-boot-starter-parent</artifactId><version>4.2.0</version></parent>";

    private static final String STARTER = "<dependency><groupId>org.springframework.boot</groupId>"
            + "<artifactId>spring-boot-starter-%s</artifactId></dependency>";

    private static final String ADVICE_TEST = """
            import static org.junit.jupiter.api.Assertions.assertThrows;

            class AdviceTest {
                @org.junit.jupiter.api.Test
                void aNodeInThisJvmIsRejected() throws Exception {
                    var error = assertThrows(io.aitta.platform.config.ConfigException.class, io.aitta.node.AittaNode.builder()::start);
                    java.nio.file.Files.writeString(java.nio.file.Path.of("advice"), error.getMessage());
                }
            }
            """;

    @TempDir
    private Path dir;

    @Test
    void theDocumentedTestsPassInAnEmptyProject() throws IOException {
        String junit = JUNIT.formatted(found("<junit.version>([^<]+)<", AITTA_POM));
        try (var project = new EmptyProject(dir, snippet(PAGE, "xml") + junit)) {
            install(project.repository);
            project.write("src/test/java/GreetingTest.java", snippet(PAGE, "java"));
            project.write("src/test/java/IsolationTest.java", ISOLATION_TEST);
            project.write("src/main/resources/application.conf", "pekko.actor.provider = local\n");

            String classPath = project.build("test", SHORT_RUN, "-Dsurefire.runOrder=alphabetical");

            assertPassed("GreetingTest", "IsolationTest");
            // A user's build ignores our dependencyManagement, so it could get versions that we have never tested.
            assertThat(Stream.of(classPath.split(File.pathSeparator))
                            .map(jar -> Path.of(jar).getFileName().toString())
                            .filter(jar -> !jar.matches(OWN_OR_ANNOTATIONS)))
                    .noneMatch(jar -> jar.startsWith("logback"))
                    .filteredOn(jar -> !Files.exists(Path.of("target", "lib", jar)))
                    .isEmpty();
        }
    }

    @Test
    void withSpringBootForkedNodesNeedNoVersionAndOthersOnlyTheAdvisedOne() throws IOException {
        String dependencies = STARTER.formatted("data-redis")
                + STARTER.formatted("test")
                + snippet(PAGE, "xml")
                + snippetWith("<classifier>");
        try (var project = new EmptyProject(dir, SPRING_BOOT, dependencies)) {
            install(project.repository);
            project.write(
                    "src/main/java/demo/Demo.java",
                    "package demo; @org.springframework.boot.autoconfigure.SpringBootApplication class Demo {}");
            project.write("src/test/java/demo/SpringTest.java", "package demo;" + snippetWith("class SpringTest"));
            project.write("src/test/java/AdviceTest.java", ADVICE_TEST);
            project.write("src/test/java/CrashTest.java", snippetWith("class CrashTest"));

            project.build("test", SHORT_RUN, "-Dtest=SpringTest,AdviceTest");
            assertPassed("demo.SpringTest", "AdviceTest");

            String advised = found("property (\\S+=[\\w.]*\\w)", dir.resolve("advice"));
            assertThat(project.build("test", SHORT_RUN, "-Dtest=CrashTest", "-D" + advised))
                    .contains("protobuf-java-4.");
            assertPassed("CrashTest");
        }
    }

    private static String snippetWith(String text) throws IOException {
        return found("```\\w+\\R([^`]*" + text + "[^`]*)```", PAGE);
    }

    private void assertPassed(String... tests) throws IOException {
        for (String test : tests) {
            System.out.println(found(
                    "(Tests run: 1, Failures: 0, Errors: 0, Skipped: 0, .*)",
                    dir.resolve("target/surefire-reports/" + test + ".txt")));
        }
    }

    /** Copies what {@code mvn install} would; that itself would rebuild the jar under the running tests. */
    private static void install(Path repository) throws IOException {
        String version = found("<artifactId>aitta</artifactId>\\s*<version>([^<]+)<", AITTA_POM);
        Path installed = Files.createDirectories(repository.resolve("io/aitta/aitta/" + version));
        Files.copy(AITTA_POM, installed.resolve("aitta-" + version + ".pom"));
        Files.copy(Path.of("target", "aitta-" + version + ".jar"), installed.resolve("aitta-" + version + ".jar"));
        String node = "aitta-" + version + "-node.jar";
        Files.copy(Path.of("target", "testkit", node), installed.resolve(node));
    }
}
