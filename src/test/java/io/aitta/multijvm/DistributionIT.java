package io.aitta.multijvm;

import static io.aitta.multijvm.EmptyProject.AITTA_POM;
import static io.aitta.multijvm.EmptyProject.found;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.MarkdownLinks;
import io.aitta.Prerequisites;
import io.aitta.Programs;
import io.aitta.tools.cli.QuickstartPorts;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.jar.JarFile;
import java.util.regex.Pattern;
import java.util.zip.ZipEntry;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Unpacks the distribution archive, checks its licenses, and runs it. */
@Tag("packaging")
@Timeout(360)
class DistributionIT {
    private static final Pattern IMPORT = Pattern.compile("(?m)^import \"(.+)\";");
    private static final String NATIVE = ".*\\.(so|dll|dylib|jnilib)";
    private static final String LEGAL = "(?i)(.*/)?[^/]*(license|notice|copying)[^/]*(?<!\\.class)";

    @TempDir
    static Path dir;

    private static String version;
    private static Path home;
    private static String notice;

    @BeforeAll
    static void unpack() throws IOException {
        version = found("<artifactId>aitta</artifactId>\\s*<version>([^<]+)<", AITTA_POM);
        Path archive = Path.of("target", "aitta-" + version + ".tar.gz");
        Prerequisites.require(Files.exists(archive), "the archive that 'mvn -Pdist package' builds");
        try (var tar = Program.of(dir, List.of("tar", "-xzf", archive.toString(), "-C", dir.toString()), Map.of())) {
            assertThat(tar.result().status()).as(tar.errors()).isZero();
        }
        home = dir.resolve("aitta-" + version);
        notice = Files.readString(home.resolve("NOTICE"));
        // The markers of failed dumps save the time of writing CDS archives.
        Files.createFile(home.resolve("aitta-node.jsa"));
        Files.createFile(home.resolve("aitta-commands.jsa"));
    }

    @Test
    void everyLibraryHasItsLicenseItsOwnNoticesAndATextForItsNativeCode() throws IOException {
        assertThat(home.resolve("LICENSE")).hasSameTextualContentAs(Path.of("LICENSE"));
        var entries = Pattern.compile("(?m)^([\\w.-]+):([\\w.-]+):(\\S+)\n    License: .+\n(    .+\n)*")
                .matcher(notice)
                .results()
                .toList();
        for (Path library : list(home.resolve("lib"))) {
            String name = library.getFileName().toString();
            var own = entries.stream()
                    .filter(entry ->
                            name.matches(Pattern.quote(entry.group(2) + "-" + entry.group(3)) + "(-.+)?\\.jar"))
                    .toList();
            assertThat(own).as("the entry of %s in NOTICE", name).isNotEmpty();
            String artifact = own.get(0).group(2);
            Path licenses =
                    home.resolve("licenses").resolve(own.get(0).group(1)).resolve(artifact);
            for (String file : files(library)) {
                if (file.matches(LEGAL)) {
                    assertThat(licenses.resolve(file)).isNotEmptyFile();
                } else if (file.matches(NATIVE)) {
                    assertThat(own.get(0).group())
                            .as("src/license/texts/%s.txt must say what %s contains", artifact, file)
                            .contains("See the section " + artifact + "\n");
                }
            }
        }
    }

    @Test
    void theClientsThatWereBuiltBeforeTheArchiveAreInIt() throws IOException {
        Path built = Path.of("target", "clients");
        Prerequisites.require(Files.isDirectory(built), "the wheel that 'client/build python target/clients' builds");
        assertThat(list(built))
                .allSatisfy(client -> assertThat(home.resolve("clients").resolve(client.getFileName()))
                        .hasSameBinaryContentAs(client));
    }

    @Test
    void everySuppliedTextIsInTheNotice() throws IOException {
        for (Path text : list(Path.of("src", "license", "texts"))) {
            assertThat(notice.contains(Files.readString(text)))
                    .as("%s belongs to a dependency", text)
                    .isTrue();
        }
    }

    @Test
    void theManifestListsTheLibrariesAndRocksDbIsForTheSupportedPlatformsOnly() throws IOException {
        var libraries = list(home.resolve("lib"));
        try (var jar = new JarFile(home.resolve("aitta-" + version + ".jar").toFile())) {
            assertThat(jar.getManifest()
                            .getMainAttributes()
                            .getValue("Class-Path")
                            .split(" "))
                    .extracting(home::resolve)
                    .containsExactlyInAnyOrderElementsOf(libraries);
        }
        assertThat(files(home.resolve("lib/rocksdbjni-" + found("<rocksdb.version>([^<]+)<", AITTA_POM) + ".jar")))
                .filteredOn(file -> file.matches(NATIVE))
                .containsExactlyInAnyOrder("librocksdbjni-linux64.so", "librocksdbjni-linux-aarch64.so");
    }

    @Test
    void theProtosComeWithAllTheirImportsAndPassTheLinter() throws IOException {
        Path protos = home.resolve("proto");
        assertThat(protos.resolve("aitta/v1").toFile().list())
                .containsExactlyInAnyOrder(
                        Path.of("src/main/proto/aitta/v1").toFile().list());
        assertThat(protos.resolve("google/rpc/error_details.proto")).isNotEmptyFile();
        // Unlike some builds of protoc, buf has the files of google/protobuf built in, and would not miss them.
        try (var files = Files.walk(protos)) {
            for (Path file : files.filter(Files::isRegularFile).toList()) {
                assertThat(IMPORT.matcher(Files.readString(file)).results())
                        .allSatisfy(imported ->
                                assertThat(protos.resolve(imported.group(1))).isNotEmptyFile());
            }
        }

        Prerequisites.require(Programs.find("buf").isPresent(), "buf (npm install --global @bufbuild/buf)");
        try (var buf = Program.of(dir, List.of("buf", "lint", protos.toString()), Map.of())) {
            var result = buf.result();
            assertThat(result.status()).as(result.out() + result.err()).isZero();
        }
    }

    @Test
    void everyLinkInTheDocumentationResolves() throws IOException {
        var pages = new ArrayList<>(MarkdownLinks.pagesUnder(home));
        pages.removeIf(page -> page.startsWith(home.resolve("licenses")));
        assertThat(pages).contains(home.resolve("README.md"), home.resolve("docs/README.md"));
        assertThat(new MarkdownLinks().broken(pages))
                .as("links to files that src/main/assembly/distribution.xml does not include")
                .isEmpty();
    }

    @Test
    void theScriptsAreExecutable() {
        assertThat(List.of("bin/aitta", "deploy/rolling-restart", "deploy/make-test-ca", "deploy/docker/healthcheck"))
                .allSatisfy(script -> assertThat(home.resolve(script)).isExecutable());
    }

    @Test
    void aNodeStoresAKey() {
        Prerequisites.require(System.getProperty("os.name").equals("Linux"), "Linux");
        var result = quickstart("supported", Map.of());
        assertThat(result.out()).as(result.err()).isEqualTo("OK\nhello\n");
        assertThat(result.status()).isZero();
    }

    @Test
    void theErrorOnAnUnsupportedPlatformNamesTheSupportedPlatforms() {
        // With this variable, RocksDB behaves as on Alpine.
        var result = quickstart("unsupported", Map.of("ROCKSDB_MUSL_LIBC", "true"));
        assertThat(result.err())
                .contains("is not supported", "needs Linux with glibc on x86-64 or arm64")
                .doesNotContain("\tat ");
        assertThat(result.status()).isNotZero();
    }

    private static Program.Result quickstart(String data, Map<String, String> platform) {
        var environment = new HashMap<>(platform);
        environment.put("AITTA_JAVA_OPTS", "-Xmx256m -XX:TieredStopAtLevel=1");
        try (var quickstart = new Installation(home)
                .start(
                        dir,
                        environment,
                        "quickstart",
                        "--nodes=1",
                        "--base-port=" + QuickstartPorts.free(1),
                        "--data-dir=" + dir.resolve(data))) {
            return quickstart.feed("set greeting hello\nget greeting\n").result();
        }
    }

    private static List<Path> list(Path directory) throws IOException {
        try (var files = Files.list(directory)) {
            var all = files.toList();
            assertThat(all).isNotEmpty();
            return all;
        }
    }

    private static List<String> files(Path library) throws IOException {
        try (var jar = new JarFile(library.toFile())) {
            return jar.stream()
                    .filter(entry -> !entry.isDirectory())
                    .map(ZipEntry::getName)
                    .toList();
        }
    }
}
