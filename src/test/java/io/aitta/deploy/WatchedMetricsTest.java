package io.aitta.deploy;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import io.aitta.Prerequisites;
import io.aitta.Programs;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Scrape configuration, alert rules and dashboard: they parse, and use only metrics that docs/reference/metrics.md lists. */
@Timeout(60)
class WatchedMetricsTest {
    private static final Path PAGE = Path.of("docs/reference/metrics.md");
    private static final Path PROMETHEUS = DeployFiles.DEPLOY.resolve("prometheus");
    private static final Path DASHBOARD = DeployFiles.DEPLOY.resolve("grafana/dashboards/aitta.json");
    private static final Pattern ROW = Pattern.compile("(?m)^\\| `([a-z_0-9]+)` \\| (\\w+) \\|");
    private static final Pattern NAME = Pattern.compile("\\b(?:aitta|jvm|process|system)_[a-z0-9_]+\\b");

    /** Returns the metric names in docs/reference/metrics.md, also with the suffixes that histograms and summaries add. */
    private static Set<String> known() throws IOException {
        var names = new TreeSet<String>();
        var rows = ROW.matcher(Files.readString(PAGE));
        while (rows.find()) {
            names.add(rows.group(1));
            if (rows.group(2).matches("histogram|summary")) {
                List.of("_bucket", "_count", "_sum", "_max").forEach(end -> names.add(rows.group(1) + end));
            }
        }
        assertThat(names).hasSizeGreaterThan(100);
        return names;
    }

    private static Set<String> used(List<String> expressions) {
        return expressions.stream()
                .flatMap(text -> NAME.matcher(text).results().map(found -> found.group()))
                .collect(Collectors.toCollection(TreeSet::new));
    }

    private static List<JsonNode> rules() throws IOException {
        var rules = new ArrayList<JsonNode>();
        DeployFiles.tree(Files.readString(PROMETHEUS.resolve("aitta-alerts.yml")))
                .get("groups")
                .forEach(group -> group.get("rules").forEach(rules::add));
        assertThat(rules).isNotEmpty();
        return rules;
    }

    @Test
    void alertRulesUseExistingMetricsAndGiveAdvice() throws IOException {
        var names = new TreeSet<String>();
        for (JsonNode rule : rules()) {
            assertThat(known()).containsAll(used(List.of(rule.get("expr").asText())));
            if (rule.has("record")) {
                continue;
            }
            assertThat(names.add(rule.get("alert").asText()))
                    .as("%s twice", rule)
                    .isTrue();
            assertThat(rule.at("/labels/severity").asText()).isIn("critical", "warning");
            assertThat(rule.at("/annotations/summary").asText()).isNotBlank();
            assertThat(rule.at("/annotations/description").asText()).isNotBlank();
        }
    }

    @Test
    void noRuleMixesTheSeriesOfTwoClusters() throws IOException {
        for (JsonNode rule : rules()) {
            assertThat(rule.get("expr").asText().replace("or on () absent(", ""))
                    .as("an aggregation without labels")
                    .doesNotContainPattern("\\b(sum|min|max|avg|count|group|quantile|topk|bottomk|scalar) ?\\(")
                    .as("an aggregation or a join without the labels of the cluster")
                    .doesNotContainPattern("\\b(by|on) ?\\((?!job, cluster, namespace, service\\b)");
        }
    }

    @Test
    void theDashboardUsesMetricsThatExist() throws IOException {
        JsonNode dashboard = new ObjectMapper().readTree(DASHBOARD.toFile());
        var expressions = new ArrayList<String>();
        dashboard
                .get("panels")
                .forEach(panel -> panel.path("targets")
                        .forEach(target -> expressions.add(target.get("expr").asText())));
        dashboard
                .at("/templating/list")
                .forEach(variable -> expressions.add(variable.get("query").asText()));
        assertThat(expressions).hasSizeGreaterThan(30);
        assertThat(known()).containsAll(used(expressions));
        var ids = new TreeSet<Integer>();
        dashboard
                .get("panels")
                .forEach(panel -> assertThat(ids.add(panel.get("id").asInt())).isTrue());
    }

    @Test
    void durationsAndSizesAreShownInTheirUnits() throws IOException {
        var units =
                Map.of("seconds_bucket", "s", "rate\\(\\w+_bytes_total", "binBps", "^\\w+_bytes\\{[^}]*}$", "bytes");
        for (JsonNode panel : new ObjectMapper().readTree(DASHBOARD.toFile()).get("panels")) {
            for (JsonNode target : panel.path("targets")) {
                String expression = target.get("expr").asText();
                units.forEach((pattern, unit) -> {
                    if (Pattern.compile(pattern).matcher(expression).find()) {
                        assertThat(unitOf(target, panel)).as(expression).isEqualTo(unit);
                    }
                });
            }
        }
    }

    private static String unitOf(JsonNode target, JsonNode panel) {
        for (JsonNode override : panel.at("/fieldConfig/overrides")) {
            if (override.at("/matcher/options").equals(target.get("refId"))) {
                return override.at("/properties/0/value").asText();
            }
        }
        return panel.at("/fieldConfig/defaults/unit").asText();
    }

    @Test
    void prometheusScrapesTheNodesOfTheComposeFileAndReadsTheRules() throws IOException {
        JsonNode config = DeployFiles.tree(Files.readString(PROMETHEUS.resolve("prometheus.yml")));
        assertThat(PROMETHEUS.resolve(config.at("/rule_files/0").asText())).exists();
        var job = config.at("/scrape_configs/0");
        assertThat(job.get("metrics_path").asText()).isEqualTo("/metrics");
        var targets = new ArrayList<String>();
        job.at("/static_configs/0/targets").forEach(target -> targets.add(target.asText()));
        assertThat(targets).containsExactly("n1:7402", "n2:7402", "n3:7402");
    }

    @Test
    void grafanaFindsTheDashboardAndItsData() throws IOException {
        var provisioning = DeployFiles.DEPLOY.resolve("grafana/provisioning");
        var compose = Files.readString(DeployFiles.DEPLOY.resolve("docker/compose.yaml"));
        JsonNode source = DeployFiles.tree(Files.readString(provisioning.resolve("datasources/aitta.yaml")));
        assertThat(source.at("/datasources/0/url").asText()).isEqualTo("http://prometheus:9090");
        JsonNode provider = DeployFiles.tree(Files.readString(provisioning.resolve("dashboards/aitta.yaml")));
        assertThat(compose)
                .contains("../grafana/dashboards:"
                        + provider.at("/providers/0/options/path").asText() + ":ro");
    }

    @Test
    @Tag("slow")
    void promtoolFindsNothingWrong() throws Exception {
        Prerequisites.require(Programs.find("promtool").isPresent(), "promtool (Debian: prometheus)");
        promtool("check", "config", "prometheus.yml");
        promtool("test", "rules", "aitta-alerts.test.yml");
    }

    private static void promtool(String verb, String kind, String file) throws Exception {
        var process = new ProcessBuilder(
                        "promtool", verb, kind, PROMETHEUS.resolve(file).toString())
                .redirectErrorStream(true)
                .start();
        var output = new String(process.getInputStream().readAllBytes());
        assertThat(process.waitFor(30, TimeUnit.SECONDS)).isTrue();
        assertThat(process.exitValue()).as(output).isZero();
    }
}
