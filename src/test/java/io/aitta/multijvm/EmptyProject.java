package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.platform.config.Directories;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;

/**
 * A user's Maven project, for trying what the documentation tells users to copy. It has a local repository of its own,
 * with links to everything in the real one except Aitta: no other build finds what is installed there, and little is
 * downloaded again.
 */
final class EmptyProject implements AutoCloseable {
    static final Path AITTA_POM = Path.of("pom.xml");

    private static final String POM = """
            <project xmlns="http://maven.apache.org/POM/4.0.0">
              <modelVersion>4.0.0</modelVersion>
              <groupId>com.example</groupId>
              <artifactId>hello</artifactId>
              <version>1</version>
              %s
              <properties>
                <maven.compiler.release>25</maven.compiler.release>
                <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
              </properties>
              <dependencies>%s</dependencies>
              <build><plugins>%s</plugins></build>
            </project>
            """;
    /** In the versions of our own build, which are in the local repository. */
    private static final List<String> PLUGINS = List.of("resources", "compiler", "surefire", "dependency");

    /** Only a guard against a hang. A build whose tests start several nodes takes two minutes on a slow, busy machine. */
    private static final Duration RUN_LIMIT = Duration.ofMinutes(4);

    private final Path dir;
    final Path repository;

    /** @param dependencies elements of a POM */
    EmptyProject(Path dir, String dependencies) throws IOException {
        this(dir, "", dependencies);
    }

    /** @param parent that element of a POM */
    EmptyProject(Path dir, String parent, String dependencies) throws IOException {
        this.dir = dir;
        var plugins = new StringBuilder();
        for (String plugin : PLUGINS) {
            String id = "<artifactId>maven-" + plugin + "-plugin</artifactId>";
            plugins.append("<plugin>" + id + "<version>" + found(id + "\\s*<version>([^<]+)<", AITTA_POM)
                    + "</version></plugin>");
        }
        write("pom.xml", POM.formatted(parent, dependencies, plugins));
        // Surefire and Failsafe set this property.
        Path real = Path.of(System.getProperty("localRepository", System.getProperty("user.home") + "/.m2/repository"));
        repository = Files.createDirectory(dir.resolve("repository"));
        linkAll(real, repository, "io");
        linkAll(real.resolve("io"), Files.createDirectory(repository.resolve("io")), "aitta");
    }

    private static void linkAll(Path from, Path to, String except) throws IOException {
        try (var entries = Files.newDirectoryStream(from, entry -> !entry.endsWith(except))) {
            for (Path entry : entries) {
                Files.createSymbolicLink(to.resolve(entry.getFileName()), entry.toAbsolutePath());
            }
        }
    }

    Path write(String file, String content) throws IOException {
        Files.createDirectories(dir.resolve(file).getParent());
        return Files.writeString(dir.resolve(file), content);
    }

    /** Runs Maven goals in this project, and returns its class path. */
    String build(String... goals) throws IOException {
        Path classPath = dir.resolve("class-path");
        var words = new ArrayList<>(List.of(goals));
        words.addAll(List.of("dependency:build-classpath", "-Dmdep.outputFile=" + classPath));
        System.out.print(maven(dir.resolve("pom.xml"), words));
        return Files.readString(classPath);
    }

    /** Runs Maven with this project's repository; offline if the build around this test is. Returns its output. */
    String maven(Path pom, List<String> words) {
        var command =
                new ArrayList<>(List.of("mvn", "-q", "-B", "-f", pom.toString(), "-Dmaven.repo.local=" + repository));
        var around =
                List.of(System.getenv().getOrDefault("MAVEN_CMD_LINE_ARGS", "").split(" "));
        if (around.contains("-o") || around.contains("--offline")) {
            command.add("-o");
        }
        command.addAll(words);
        return run(command);
    }

    /** Runs a program that must succeed, and returns its output. */
    String run(List<String> command) {
        // Short runs: C2 would take more time than it saves.
        var environment = Map.of("MAVEN_OPTS", "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC");
        try (var program = Program.of(dir, command, environment)) {
            var result = program.feed("").result(RUN_LIMIT);
            assertThat(result.status()).as(result.out() + result.err()).isZero();
            return result.out();
        }
    }

    /** The first block of this language in a Markdown file. */
    static String snippet(Path page, String language) throws IOException {
        return found("(?s)```" + language + "\\R(.*?)```", page);
    }

    /** The first group of the first match in a file. */
    static String found(String pattern, Path file) throws IOException {
        var matcher = Pattern.compile(pattern).matcher(Files.readString(file));
        assertThat(matcher.find()).as("%s in %s", pattern, file).isTrue();
        return matcher.group(1);
    }

    /** Removes the symbolic links before JUnit does, which would print a warning for each. */
    @Override
    public void close() {
        Directories.delete(repository);
    }
}
