package io.aitta.tools.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.LauncherOptions;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Runs the launcher script in a directory tree of its own, with a fake java and a fake mvn that print their arguments.
 * The tests that start real JVMs are in the packaging tier, which CI runs whenever the script has changed.
 */
@Timeout(30)
class LauncherTest {
    private static final Path SCRIPT = Path.of("aitta").toAbsolutePath();

    /** Result of a run. The text has standard output and standard error together. */
    private record Result(int status, String text) {}

    @TempDir
    Path dir;

    private Path home;

    @BeforeEach
    void makeTree() throws IOException {
        // The launcher resolves symbolic links, and on macOS the temporary directory is behind one.
        dir = dir.toRealPath();
        home = Files.createDirectories(dir.resolve("the home"));
        Files.createDirectories(home.resolve("src/main"));
        Files.writeString(home.resolve("src/main/A.java"), "");
        Files.writeString(home.resolve("pom.xml"), "");
        Files.copy(SCRIPT, home.resolve("aitta"));
        executable(home.resolve("aitta"), null);
        fakeJava("for word in \"$@\"; do echo \"java: $word\"; done; exit 7");
        executable(
                dir.resolve("bin/mvn"),
                "echo \"mvn: $*\"; mkdir -p target/lib; echo > target/aitta-1.jar; cat; exit ${FAKE_MVN:-0}");
    }

    @Test
    void theLauncherBuildsOnceAndPassesArgumentsAndExitCodeThrough() throws Exception {
        Result first = run(Map.of(), "set", "a key", "*");
        assertThat(first.text)
                .contains("aitta: building, once", "mvn: -q -B -Dstyle.color=never -Dmaven.test.skip=true package");
        Result second = run(Map.of(), "set", "a key", "*", "");
        assertThat(second.text)
                .doesNotContain("mvn")
                .endsWith("java: io.aitta.tools.cli.Aitta\njava: set\njava: a key\njava: *\njava: \n");
        assertThat(second.text).contains("java: " + home.resolve("target/aitta-1.jar") + "\n");
        assertThat(second.status).isEqualTo(7);
    }

    @Test
    void buildsAgainWhenASourceIsNewer() throws Exception {
        run(Map.of(), "get");
        Files.setLastModifiedTime(
                home.resolve("src/main/A.java"), FileTime.from(Instant.now().plusSeconds(60)));
        assertThat(run(Map.of(), "get").text).contains("mvn:");
    }

    @Test
    void picksNeitherSourcesNorJavadocNorTheJarOfAnotherVersion() throws Exception {
        Path target = Files.createDirectories(home.resolve("target"));
        String expected = "java: " + target.resolve("aitta-1.jar") + "\n";
        Files.writeString(target.resolve("aitta-0.jar"), "");
        assertThat(run(Map.of(), "get").text).contains("mvn:", expected);
        Files.writeString(target.resolve("aitta-1-sources.jar"), "");
        Files.writeString(target.resolve("aitta-1-javadoc.jar"), "");
        assertThat(run(Map.of(), "get").text).contains(expected).doesNotContain("mvn:");
    }

    @Test
    void removesGeneratedSourcesWhenAProtoFileHasChanged() throws Exception {
        Path generated = Files.createDirectories(home.resolve("target/generated-sources"));
        Path stale = Files.writeString(generated.resolve("Removed.java"), "");
        Path pluginCache = Files.createDirectories(home.resolve("target/protobuf-maven-plugin"));
        Path protos = Files.createDirectories(home.resolve("src/main/proto"));
        Files.setLastModifiedTime(protos, FileTime.from(Instant.now().plusSeconds(60)));
        assertThat(run(Map.of(), "get").text).contains("mvn:");
        assertThat(stale).doesNotExist();
        assertThat(pluginCache).doesNotExist();
    }

    @Test
    void anEmptyVariableOfAwsIsUnset() throws Exception {
        run(Map.of(), "get");
        fakeJava("echo \"${AWS_ENDPOINT_URL-unset} ${AWS_PROFILE-unset} $AWS_REGION\"");
        var variables = Map.of("AWS_ENDPOINT_URL", "", "AWS_PROFILE", " ", "AWS_REGION", "north");
        assertThat(run(variables, "backup", "list").text).isEqualTo("unset unset north\n");
    }

    @Test
    void worksThroughLinks() throws Exception {
        run(Map.of(), "get");
        Path link = Files.createSymbolicLink(dir.resolve("link"), Path.of("the home/aitta"));
        Path linkToLink = Files.createSymbolicLink(dir.resolve("bin/aitta"), link);
        assertThat(run(linkToLink, Map.of(), "get").text).doesNotContain("mvn").contains("java: get");
    }

    @Test
    void theLauncherBuildsNothingInADistribution() throws Exception {
        Path root = Files.createDirectories(dir.resolve("aitta 1"));
        Path script = root.resolve("bin/aitta");
        Files.createDirectories(script.getParent());
        Files.copy(SCRIPT, script);
        Result incomplete = run(script, Map.of(), "get");
        assertThat(incomplete.text)
                .contains("this distribution is not complete")
                .doesNotContain("mvn:");
        assertThat(incomplete.status).isEqualTo(3);
        Files.createDirectories(root.resolve("lib"));
        Files.writeString(root.resolve("aitta-1.jar"), "");
        assertThat(run(script, Map.of(), "get").text)
                .contains("java: " + root.resolve("aitta-1.jar") + "\n")
                .doesNotContain("mvn:");
        Files.writeString(root.resolve("aitta-2.jar"), "");
        assertThat(run(script, Map.of(), "get").text)
                .contains("has both aitta-1.jar and aitta-2.jar")
                .doesNotContain("java:");
    }

    @Test
    void aNodeIsNotTunedForAShortLifeAndTakesItsOwnOptions() throws Exception {
        Result serve = run(Map.of("AITTA_JAVA_OPTS", "-Xmx1g -Dx=y"), "serve", "--node-id", "n1");
        // After an OutOfMemoryError a JVM can keep running without some of its threads. A node that exits is replaced.
        assertThat(serve.text).contains("java: -XX:+ExitOnOutOfMemoryError\n");
        // The JVM takes the last value of an option, so the user's come later.
        assertThat(serve.text).containsSubsequence("java: -XX:MaxRAMPercentage=50\n", "java: -Dx=y\n");
        assertThat(serve.text).contains("java: -Xmx1g\njava: -Dx=y\n").doesNotContain("TieredStopAtLevel");
        assertThat(run(Map.of("AITTA_JAVA_OPTS", "-Xmx3g"), "get").text)
                .contains("TieredStopAtLevel=1")
                .doesNotContain("-Xmx3g");
    }

    @Test
    void testsThatStartNodesThemselvesHaveTheLaunchersOptions() throws Exception {
        run(Map.of(), "get");
        fakeJava("echo size_t MaxHeapSize = 1073741824; echo \"$*\"");
        assertThat(run(Map.of(), "serve").text.split("\\s+"))
                .filteredOn(word -> word.matches("-X(X:|m).*") && !word.matches(".*(HugePages|TrimNativeHeap).*"))
                .containsExactlyElementsOf(LauncherOptions.NODE);
    }

    @Test
    void oneShortJvmRunsBeforeANode() throws Exception {
        run(Map.of(), "get");
        Files.delete(dir.resolve("jdk/starts"));
        run(Map.of(), "serve");
        assertThat(Files.readAllLines(dir.resolve("jdk/starts"))).hasSize(2);
    }

    /** The real JVM must accept the launcher's options together with the user's, and without a warning. */
    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    AITTA_JAVA_OPTS   | -Xmx12g                    | UseG1GC=true MinHeapSize=805306368 MaxNewSize=536870912
                    AITTA_JAVA_OPTS   | -Xmx256m                   | UseG1GC=true MaxNewSize=67108864
                    JDK_JAVA_OPTIONS  | -XX:MaxRAM=1g              | UseG1GC=true MaxHeapSize=536870912
                    JAVA_TOOL_OPTIONS | -XX:MaxRAM=4g -XX:MaxRAMPercentage=25 | MaxHeapSize=1073741824 MaxNewSize=268435456
                    AITTA_JAVA_OPTS   | -XX:ActiveProcessorCount=1 | UseG1GC=true
                    AITTA_JAVA_OPTS   | -Xmx4g -Xms128m            | MinHeapSize=134217728
                    AITTA_JAVA_OPTS   | -Xmx4g -Xms1g              | MinHeapSize=1073741824
                    AITTA_JAVA_OPTS   | -Xmx4g -Xmn1g              | MaxNewSize=1073741824
                    JAVA_TOOL_OPTIONS | -Xmx2g -Xms1g -Xmn64m      | MinHeapSize=1073741824 MaxNewSize=67108864
                    AITTA_JAVA_OPTS   | -XX:InitialHeapSize=64m    | InitialHeapSize=67108864
                    AITTA_JAVA_OPTS   | -XX:MaxNewSize=64m         | MaxNewSize=67108864
                    AITTA_JAVA_OPTS   | -XX:NewRatio=3             | UseG1GC=true
                    AITTA_JAVA_OPTS   | -XX:MaxRAM=1g -XX:InitialRAMPercentage=50 | InitialHeapSize=536870912
                    AITTA_JAVA_OPTS   | -XX:+UseG1GC               | MaxTenuringThreshold=15
                    JAVA_TOOL_OPTIONS | -XX:+UseSerialGC           | UseG1GC=false
                    """)
    @Tag("packaging")
    void aNodesCollectorFitsItsMemoryAndTheUsersOptions(String variable, String options, String flags)
            throws Exception {
        assertThat(realJvmFlags(variable, options, "serve")).contains(flags.split(" "));
    }

    @Test
    @EnabledOnOs(OS.LINUX)
    @Tag("packaging")
    void aNodeWithZgcGetsNoHugePages() throws Exception {
        assertThat(realJvmFlags("AITTA_JAVA_OPTS", "-XX:+UseZGC -Xmx256m", "serve"))
                .contains("UseTransparentHugePages=false");
    }

    @ParameterizedTest
    @CsvSource({
        "AITTA_JAVA_OPTS,   -XX:+UseG1GC,       UseSerialGC=true MaxHeapSize=1073741824",
        "JAVA_TOOL_OPTIONS, -XX:+UseG1GC,       UseG1GC=true MaxHeapSize=1073741824",
        "JDK_JAVA_OPTIONS,  -XX:+UseParallelGC, UseParallelGC=true",
        "JAVA_TOOL_OPTIONS, -Xms2g -Xmx2g,      UseSerialGC=true MaxHeapSize=2147483648",
        "JAVA_TOOL_OPTIONS, '-Xmx4g\n-Xms2g',   MaxHeapSize=4294967296",
        "JAVA_TOOL_OPTIONS, -Xmx4g -Xmn2g,      MaxHeapSize=4294967296",
        "JAVA_TOOL_OPTIONS, -XX:+UseG1GC -Xmx4g -XX:SoftMaxHeapSize=3g, MaxHeapSize=4294967296"
    })
    @Tag("packaging")
    void aCommandStartsWithTheOptionsThatAllJvmsOfAContainerShare(String variable, String options, String flags)
            throws Exception {
        assertThat(realJvmFlags(variable, options, "get")).contains(flags.split(" "));
    }

    @Test
    @Tag("packaging")
    void aCommandStartsWithTheHeapThatAFileOfOptionsSets() throws Exception {
        Path file = Files.writeString(dir.resolve("options"), "-Xms2g -Xmx2g");
        // The variable cannot hold a path with a space unless the path is quoted.
        assertThat(realJvmFlags("JDK_JAVA_OPTIONS", "@\"" + file + "\"", "get")).contains("MaxHeapSize=2147483648");
    }

    /** Returns the JVM's flags as NAME=VALUE, after checking that it has started without a warning. */
    private String realJvmFlags(String variable, String options, String command) throws Exception {
        fakeJava("""
                for word; do
                    shift
                    if [ "$word" = -cp ]; then set -- "$@" -XX:+PrintFlagsFinal -version; fi
                    set -- "$@" "$word"
                done
                exec "$REAL_JAVA" "$@"
                """);
        String java = Path.of(System.getProperty("java.home"), "bin/java").toString();
        Result result = run(Map.of(variable, options, "REAL_JAVA", java), command);
        assertThat(result.status).as(result.text).isZero();
        assertThat(result.text.lines()).noneMatch(line -> line.contains("[warning]"));
        return result.text.replaceAll(" += ", "=");
    }

    @Test
    void aCommandThatMovesDataInBulkGetsC2() throws Exception {
        assertThat(run(Map.of(), "-t", "users", "import", "users.jsonl").text)
                .contains("java: -Xmx1g\n", "java: -XX:MaxInlineLevel=6\n")
                .doesNotContain("TieredStopAtLevel");
    }

    @Test
    void aCommandRecordsItsClassesUntilThereIsACdsArchive() throws Exception {
        Path archive = home.resolve("target/aitta-commands.jsa");
        assertThat(run(Map.of(), "get").text)
                .contains("-XX:DumpLoadedClassList=" + archive + ".")
                .doesNotContain("SharedArchiveFile");
        assertThat(run(Map.of(), "serve").text).doesNotContain("DumpLoadedClassList", "SharedArchiveFile");

        Files.writeString(archive, "classes");
        Files.writeString(archive.resolveSibling("aitta-node.jsa"), "classes");
        assertThat(run(Map.of(), "get").text)
                .contains("-XX:SharedArchiveFile=" + archive + "\n")
                .doesNotContain("DumpLoadedClassList");
        assertThat(run(Map.of(), "serve").text)
                .contains("-XX:SharedArchiveFile=" + archive.resolveSibling("aitta-node.jsa") + "\n");

        Files.writeString(archive, "");
        assertThat(run(Map.of(), "get").text)
                .as("after a failed dump")
                .doesNotContain("DumpLoadedClassList", "SharedArchiveFile");
    }

    @Test
    void aNodeThatIsBuiltAlreadyRejectsAnOldJdk() throws Exception {
        run(Map.of(), "get");

        Result old = run(Map.of("FAKE_VERSION", "17.0.15"), "serve");

        assertThat(old.text).contains("is version 17; Aitta needs 25 or newer").doesNotContain("java: serve");
        assertThat(old.status).isEqualTo(3);
    }

    @Test
    void aMissingJdkOrAFailedBuildIsReported() throws Exception {
        Result old = run(Map.of("FAKE_VERSION", "21.0.2"), "get");
        assertThat(old.text).contains("is version 21; Aitta needs 25 or newer");
        assertThat(old.status).isEqualTo(3);
        assertThat(run(Map.of("JAVA_HOME", "/no/such"), "get").text)
                .isEqualTo("aitta: JAVA_HOME is '/no/such', but there is no bin/java in it; set it to a JDK of version"
                        + " 25 or newer\n");
        Result failed = run(Map.of("FAKE_MVN", "1"), "get");
        assertThat(failed.text).contains("aitta: the build failed; see above").doesNotContain("java: get");
        assertThat(failed.status).isEqualTo(3);
    }

    private Result run(Map<String, String> environment, String... words) throws Exception {
        return run(home.resolve("aitta"), environment, words);
    }

    private Result run(Path script, Map<String, String> environment, String... words) throws Exception {
        var command = new ArrayList<>(List.of("/bin/sh", script.toString()));
        command.addAll(List.of(words));
        Path output = dir.resolve("output");
        var builder = new ProcessBuilder(command).redirectErrorStream(true).redirectOutput(output.toFile());
        builder.environment().put("JAVA_HOME", dir.resolve("jdk").toString());
        builder.environment().put("PATH", dir.resolve("bin") + ":" + System.getenv("PATH"));
        builder.environment()
                .keySet()
                .removeAll(List.of("AITTA_JAVA_OPTS", "JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS"));
        builder.environment().putAll(environment);
        Process process = builder.start();
        process.getOutputStream().close();
        assertThat(process.waitFor(20, TimeUnit.SECONDS)).isTrue();
        return new Result(process.exitValue(), Files.readString(output, StandardCharsets.UTF_8));
    }

    /** A JVM that counts its starts, tells its version if it is asked, and runs the script. */
    private void fakeJava(String script) throws IOException {
        executable(dir.resolve("jdk/bin/java"), """
                echo >> "$JAVA_HOME/starts"
                case $* in *-version) echo "openjdk version \\"${FAKE_VERSION:-25.0.1}\\"" >&2 ;; esac
                """ + script);
    }

    private static void executable(Path file, String script) throws IOException {
        Files.createDirectories(file.getParent());
        if (script != null) {
            Files.writeString(file, "#!/bin/sh\n" + script + "\n");
        }
        Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rwxr-xr-x"));
    }
}
