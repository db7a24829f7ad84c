package io.aitta.deploy;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Pattern;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** CI runs a test of the packaging tier only if one of its inputs has changed, so a missing input would hide a failure. */
@Tag("slow")
class PackagingInputsTest {
    private static final Path INPUTS = Path.of(".ci", "packaging-inputs");
    private static final Pattern TAG = Pattern.compile("(?m)^ *@Tag\\(\"packaging\"\\)");
    private static final Pattern PATH = Pattern.compile("Path\\.of\\((\"[^\"]+\"(?:, \"[^\"]+\")*)");

    /** The sources of the tier's classes, by their simple names. */
    private static final Map<String, Path> SOURCES = new TreeMap<>();

    @BeforeAll
    static void findSources() throws IOException {
        try (var files = Files.walk(Path.of("src", "test", "java"))) {
            for (Path file : files.filter(Files::isRegularFile).toList()) {
                if (TAG.matcher(Files.readString(file)).find()) {
                    SOURCES.put(file.getFileName().toString().replace(".java", ""), file);
                }
            }
        }
        assertThat(SOURCES).containsKeys("ChartTest", "TutorialIT");
    }

    @Test
    void eachInputExistsAndSelectsItsTests() throws Exception {
        List<String> tests = List.of();
        for (String line : Files.readAllLines(INPUTS)) {
            if (line.startsWith(" ")) {
                Path input = Path.of(line.strip());
                assertThat(input).exists();
                assertThat(classesFor(Files.isDirectory(input) ? input.resolve("any/file") : input))
                        .as("the tests of %s", input)
                        .containsAll(tests);
            } else if (line.matches("\\w.*")) {
                tests = List.of(line.replaceAll("#\\S+", "").split(" "));
            }
        }
    }

    @Test
    void eachNamedClassAndMethodExists() throws IOException {
        var names = Files.readAllLines(INPUTS).stream()
                .filter(line -> line.matches("[A-Z].*"))
                .flatMap(Pattern.compile(" ")::splitAsStream);
        assertThat(names).isNotEmpty().allSatisfy(name -> {
            String[] parts = name.split("#", 2);
            assertThat(SOURCES).containsKey(parts[0]);
            if (parts.length > 1) {
                assertThat(SOURCES.get(parts[0])).content().contains("void " + parts[1].replace("*", ""));
            }
        });
    }

    @Test
    void aClassRunsIfItsSourceOrAFileThatItNamesHasChanged() throws Exception {
        for (var test : SOURCES.entrySet()) {
            var named = new ArrayList<>(List.of(test.getValue()));
            PATH.matcher(Files.readString(test.getValue()))
                    .results()
                    .map(found -> Path.of(found.group(1).replace("\", \"", "/").replace("\"", "")))
                    // DashboardPicturesIT writes into docs/images.
                    .filter(path -> !path.isAbsolute() && !path.startsWith("target") && !path.startsWith("docs/images"))
                    .filter(Files::exists)
                    .forEach(named::add);
            for (Path input : named) {
                assertThat(classesFor(input)).as("the tests of %s", input).contains(test.getKey());
            }
        }
    }

    @Test
    void aChangeSelectsNoOtherTests() throws Exception {
        assertThat(testsFor("src/main/java/io/aitta/node/Node.java\naitta.txt\nclient-notes/a"))
                .isEmpty();
        assertThat(testsFor("README.md")).containsExactly("ConformanceIT#theServiceIsExact*", "DistributionIT");
        assertThat(testsFor("README.md\ndocs/building/clients.md"))
                .containsExactly("ClientArtifactIT", "ConformanceIT", "DistributionIT");
    }

    private static List<String> classesFor(Path changed) throws Exception {
        return testsFor(changed.toString()).stream()
                .map(test -> test.replaceAll("#.*", ""))
                .toList();
    }

    private static List<String> testsFor(String changedFiles) throws Exception {
        var script = new ProcessBuilder(".ci/packaging-tests")
                .redirectErrorStream(true)
                .start();
        try (var input = script.outputWriter(UTF_8)) {
            input.write(changedFiles + "\n");
        }
        var tests = script.inputReader(UTF_8).readAllLines();
        assertThat(script.waitFor()).as("%s", tests).isZero();
        return tests;
    }
}
