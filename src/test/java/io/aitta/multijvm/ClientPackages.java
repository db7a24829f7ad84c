package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Prerequisites;
import io.aitta.Programs;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/**
 * A user's project with the real wheel and the real npm tarball installed, and with the guide's service built from plain Go stubs.
 *
 * @param dir where Node.js programs find the package
 */
record ClientPackages(Path dir) {
    /** Where Debian's packages put the sources of Go libraries. */
    private static final Path GO_LIBRARIES = Path.of("/usr/share/gocode");

    /** pip installs without an index, and finds the wheel's dependencies in the Python of AITTA_TEST_PYTHON. */
    private static final String INSTALL = """
            "$SOURCE/client/build" python .
            "$PYTHON" -m venv --system-site-packages --without-pip venv
            venv/bin/python -m pip install --quiet --no-index aitta_client-*.whl

            "$SOURCE/client/build" node .
            echo '{"type": "module"}' >package.json
            npm install --loglevel=error --prefer-offline --no-audit --no-fund ./aitta-client-*.tgz \\
                esbuild@0.28.2 typescript@7.1.2 @types/node@26.6.13

            mkdir -p checkout/examples/go
            cp "$SOURCE"/examples/go/*.go checkout/examples/go
            ln -s "$SOURCE/src" "$SOURCE/target" checkout
            cd checkout/examples/go
            eval "$GO_COMMANDS"
            go vet .
            test -z "$(gofmt -l ./*.go | tee /dev/stderr)"
            """;

    /** @param goCommands build the example in Go, in its directory of a checkout */
    static ClientPackages installIn(Path dir, String goCommands) {
        String python = System.getenv().getOrDefault("AITTA_TEST_PYTHON", "");
        Prerequisites.require(
                Files.isRegularFile(Path.of(python)),
                "a Python with the packages that .ci/run names, in AITTA_TEST_PYTHON");
        Stream.of("npm", "go", "protoc", "protoc-gen-go", "protoc-gen-go-grpc")
                .forEach(name -> Prerequisites.require(Programs.find(name).isPresent(), name));
        Prerequisites.require(
                Files.isDirectory(GO_LIBRARIES.resolve("src/google.golang.org/grpc")),
                "Debian's golang-google-grpc-dev");
        var environment = Map.of(
                "SOURCE",
                Path.of("").toAbsolutePath().toString(),
                "PROJECT",
                dir.toString(),
                "PYTHON",
                python,
                "GO_COMMANDS",
                goCommands);
        try (var program = Program.of(dir, List.of("sh", "-ec", "cd \"$PROJECT\"\n" + INSTALL), environment)) {
            var result = program.feed("").result(Duration.ofMinutes(8));
            assertThat(result.status()).as(result.out() + result.err()).isZero();
        }
        return new ClientPackages(dir);
    }

    String python() {
        return dir.resolve("venv/bin/python").toString();
    }

    String goService() {
        return dir.resolve("checkout/examples/go/target/visits").toString();
    }
}
