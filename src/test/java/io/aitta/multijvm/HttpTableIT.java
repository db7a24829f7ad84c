package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.ObjectMapper;
import io.aitta.Prerequisites;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.assertj.core.api.SoftAssertions;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Runs each curl command in the tables of docs/reference/http.md, in order, on a cluster of three nodes, and checks its output. */
@Timeout(360)
class HttpTableIT {
    private static final Path DOCS = Path.of("docs/reference/http.md");
    private static final Pattern TABLE =
            Pattern.compile("<!-- (\\w+): begin -->(.*?)<!-- \\1: end -->", Pattern.DOTALL);
    private static final Pattern CODE = Pattern.compile("`([^`]*)`");
    private static final String PORT = "localhost:7402";
    private static final String FOR_NODES = "127.0.0.1:7401";

    private record Row(String operation, String command, Pattern prints) {
        static Row of(String line) {
            String[] cells = line.split("\\|");
            assertThat(cells).as(line).hasSize(4);
            return new Row(cells[1].strip(), codes(cells[2]).get(0), pattern(codes(cells[3])));
        }

        private static List<String> codes(String cell) {
            return CODE.matcher(cell).results().map(found -> found.group(1)).toList();
        }

        private static Pattern pattern(List<String> lines) {
            return Pattern.compile(
                    Arrays.stream(String.join("\n", lines).split("…", -1))
                            .map(Pattern::quote)
                            .collect(Collectors.joining(".*")),
                    Pattern.DOTALL);
        }
    }

    @RegisterExtension
    private final Stage stage = new Stage();

    @Test
    void everyLineOfTheTablePrintsItsDocumentedOutputAndNoneIsMissing() throws IOException {
        Prerequisites.require(run("curl --version").matches("(?s)curl (7\\.(8[4-9]|9)|[89]).*"), "curl 7.84 or later");
        var cluster = stage.shared(Cluster.Plan.of(3));
        var node = cluster.node(1);
        List<Row> rows = rows(node);
        var softly = new SoftAssertions();
        softly.assertThat(rows)
                .extracting(row -> row.operation.split("\\W", 2)[0])
                .containsAll(offered(node));
        for (Row row : rows) {
            softly.assertThat(run(row.command).stripTrailing()).as(row.command).matches(row.prints);
        }
        softly.assertAll();
        stage.say("%d lines of the table are as it says", rows.size());
    }

    /** The names of all operations in the node's OpenAPI document. */
    private static List<String> offered(ClusterNode node) throws IOException {
        var document = new ObjectMapper()
                .readTree(node.get("/aitta/v1/openapi.json").orElseThrow().body());
        var names = new ArrayList<>(document.findValuesAsText("operationId"));
        assertThat(names).hasSizeGreaterThan(30);
        return names;
    }

    private static String run(String command) throws IOException {
        var process = new ProcessBuilder("sh", "-c", command)
                .redirectErrorStream(true)
                .start();
        return new String(process.getInputStream().readAllBytes());
    }

    private static List<Row> rows(ClusterNode node) throws IOException {
        return TABLE.matcher(Files.readString(DOCS))
                .results()
                .flatMap(table -> table.group(2)
                        .lines()
                        .filter(line -> line.startsWith("|"))
                        .skip(2))
                .map(line -> line.replace(PORT, node.httpHostPort()).replace(FOR_NODES, node.clusterAddress()))
                .map(Row::of)
                .toList();
    }
}
