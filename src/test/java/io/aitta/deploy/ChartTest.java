package io.aitta.deploy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.typesafe.config.ConfigFactory;
import io.aitta.Prerequisites;
import io.aitta.Programs;
import io.aitta.platform.config.Settings;
import io.aitta.platform.security.Handshake;
import io.aitta.platform.security.Security;
import io.aitta.platform.security.SecuritySettings;
import io.aitta.platform.security.TestCa;
import io.aitta.platform.security.Tokens;
import io.aitta.tools.cli.StartCommands;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import javax.net.ssl.SSLException;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/**
 * Renders the chart with Helm, gives the result to a real API server, and compares it with the settings of a node. No
 * pod runs here; tools/kubernetes-trial does that.
 */
@Tag("packaging")
@Timeout(300)
class ChartTest {
    private static final Path CHART = DeployFiles.DEPLOY.resolve("helm/aitta");
    private static final String DOMAIN = "shop-nodes.db.svc.cluster.local";
    private static final String NODES = "StatefulSet shop";
    private static final String CONTAINER = "/spec/template/spec/containers/0";

    private static final String EVERYTHING = """
            replicas: 5
            image: {repository: my/aitta, tag: "1.2", pullPolicy: Always}
            imagePullSecrets: [{name: my-registry}]
            config: |
              aitta.node.weight = 7
              aitta.redis.connections = 99
            extraArgs: [--zone=east]
            extraEnv: [{name: AITTA_LOG_FORMAT, value: json}]
            extraVolumes: [{name: quotas, configMap: {name: quotas}}]
            extraVolumeMounts: [{name: quotas, mountPath: /etc/quotas}]
            storage: {className: fast}
            nodeSelector: {disk: ssd}
            tolerations: [{key: database, operator: Exists}]
            affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: rack, labelSelector: {}}]}}
            priorityClassName: system-cluster-critical
            podLabels: {team: shop}
            podAnnotations: {note: "1"}
            networkPolicy:
              monitors: [{namespaceSelector: {matchLabels: {name: monitoring}}}]
              extraEgress: [{ports: [{port: 4317}]}]
            backup: {location: "s3://backups/new", extraArgs: [--full]}
            restore: {location: "s3://backups/old", extraArgs: [--until, "3"]}
            jobs:
              serviceAccountName: backups
              podAnnotations: {note: "2"}
              extraEnv: [{name: AWS_REGION, value: north}]
              extraVolumes: [{name: trust, secret: {secretName: trust}}]
              extraVolumeMounts: [{name: trust, mountPath: /etc/trust}]
            postgres: {enabled: true, port: 6432}
            """;

    private static final String MINIMAL = """
            replicas: 1
            security: {enabled: false}
            networkPolicy: {enabled: false}
            topologySpreadConstraints: []
            backup: {location: "s3://backups", follow: true}
            s3: {secret: ""}
            """;

    @TempDir
    Path dir;

    @BeforeAll
    static void requireHelm() {
        Prerequisites.require(Programs.find("helm").isPresent(), "helm (conda-forge: kubernetes-helm)");
    }

    @Test
    void theApiServerAdmitsEveryObjectAndEveryPodAtTheRestrictedLevel() throws Exception {
        try (var api = new KubernetesApi(Files.createDirectory(dir.resolve("api")))) {
            api.start();
            api.kubectl("create", "namespace", "db").succeeded();
            api.kubectl("label", "namespace", "db", "pod-security.kubernetes.io/enforce=restricted")
                    .succeeded();
            for (String values : List.of("", EVERYTHING, MINIMAL)) {
                helm(values, "lint", "--strict").succeeded();
                assertThat(dryRun(api, values).succeeded()).contains("statefulset.apps/shop", "pod/shop-drain");
            }
            var wrong = dryRun(
                    api, "{affinity: {nodeAfinity: {}}, jobs: {extraVolumes: [{name: a, hostPath: {path: /}}]}}");
            assertThat(wrong.code()).isNotZero();
            assertThat(wrong.err()).contains("nodeAfinity", "violates PodSecurity");
        }
    }

    @Test
    void anUpgradeIsCheckedIfItReplacesPodsThatServe() throws Exception {
        String always = "pre-upgrade,pre-rollback";
        JsonNode job = render("").get("Job shop-check");
        assertThat(job.findValuesAsText("helm.sh/hook")).containsExactly(always);
        assertThat(texts(job.findValue("command"))).endsWith("shop", "3", DOMAIN);
        try (var api = new KubernetesApi(Files.createDirectory(dir.resolve("api")))) {
            api.start();
            helm("", "install", "shop", "--create-namespace", "--kubeconfig=" + api.kubeconfig())
                    .succeeded();
            assertThat(hooksOfTheCheck(api, "image: {tag: new}"))
                    .as("no pod is ready")
                    .isEqualTo("pre-rollback");

            String status = "--patch={\"status\": {\"replicas\": 3, \"readyReplicas\": 2}}";
            api.kubectl("patch", "-n", "db", "statefulset/shop", "--subresource=status", status)
                    .succeeded();
            assertThat(hooksOfTheCheck(api, "image: {tag: new}")).isEqualTo(always);
            assertThat(hooksOfTheCheck(api, "{replicas: 4, backup: {location: 's3://a'}}"))
                    .isEqualTo("pre-rollback");

            api.kubectl("annotate", "-n", "db", "statefulset/shop", "checksum/pod-")
                    .succeeded();
            assertThat(hooksOfTheCheck(api, "")).as("an older chart").isEqualTo(always);
        }
    }

    private String hooksOfTheCheck(KubernetesApi api, String values) throws Exception {
        String job = helm(
                        values,
                        "template",
                        "shop",
                        "--is-upgrade",
                        "--dry-run=server",
                        "--kubeconfig=" + api.kubeconfig(),
                        "--show-only=templates/check-restart.yaml")
                .succeeded();
        return DeployFiles.tree(job).findValue("helm.sh/hook").asText();
    }

    /** The server checks pod templates less strictly than pods, so it also gets the pods that the controllers would create. */
    private Outcome dryRun(KubernetesApi api, String values) throws Exception {
        var objects = new ArrayList<JsonNode>();
        for (JsonNode object : render(values).values()) {
            objects.add(object);
            if (object.findValue("template") instanceof ObjectNode template) {
                var pod = template.deepCopy().put("apiVersion", "v1").put("kind", "Pod");
                pod.withObject("/metadata").set("name", object.at("/metadata/name"));
                for (JsonNode claim : object.at("/spec/volumeClaimTemplates")) {
                    pod.withArray("/spec/volumes")
                            .addObject()
                            .put("name", claim.at("/metadata/name").asText())
                            .putObject("persistentVolumeClaim")
                            .put("claimName", "data-shop-0");
                }
                objects.add(pod);
            }
        }
        Path file = Files.writeString(
                dir.resolve("objects.json"),
                objects.stream().map(JsonNode::toString).collect(Collectors.joining("\n")));
        return api.kubectl("create", "-n", "db", "--dry-run=server", "--warnings-as-errors", "-f", file.toString());
    }

    @Test
    void allPodsAreSeedsAndOnlyAChangedConfigurationRestartsThem() throws Exception {
        JsonNode template = render("").get(NODES).at("/spec/template");
        for (int replicas : List.of(1, 2, 5)) {
            var objects = render("replicas: " + replicas);
            assertThat(settings(objects, 0).node().seeds())
                    .isEqualTo(IntStream.range(0, replicas)
                            .mapToObj(i -> "shop-" + i + "." + DOMAIN + ":7401")
                            .toList());
            assertThat(objects.get(NODES).at("/spec/template")).isEqualTo(template);
        }
        assertThat(render("config: aitta.node.weight = 2").get(NODES).at("/spec/template"))
                .isNotEqualTo(template);
    }

    @Test
    void theSpreadLeavesOutTaintedMachinesUnlessAConstraintSaysOtherwise() throws Exception {
        assertThat(render("").get(NODES).findValuesAsText("nodeTaintsPolicy")).containsExactly("Honor", "Honor");
        var own = render("topologySpreadConstraints: [{topologyKey: a}, {topologyKey: b, nodeTaintsPolicy: Ignore}]");
        assertThat(own.get(NODES).findValuesAsText("nodeTaintsPolicy")).containsExactly("Honor", "Ignore");
    }

    @Test
    void aSinglePodMayBootstrapOnlyUntilTheFirstUpgrade() throws Exception {
        assertThat(render("replicas: 1")
                        .get("ConfigMap shop-config")
                        .at("/data/bootstrap")
                        .asText())
                .isEqualTo("shop-0");
        assertThat(render("").get("ConfigMap shop-config").get("data").has("bootstrap"))
                .isFalse();
        assertThat(helm("replicas: 1", "template", "shop", "--is-upgrade").succeeded())
                .contains("name: bootstrap", "aitta bootstrap /var/lib/aitta")
                .doesNotContain("bootstrap: shop-0");
    }

    @Test
    void portsProbesAndTimeoutsAgreeWithTheNode() throws Exception {
        var objects = render("");
        var settings = settings(objects, 2);
        JsonNode container = objects.get(NODES).at(CONTAINER);
        assertThat(container.get("image").asText()).isEqualTo("aitta:" + ImageTest.version());
        assertThat(objects.get(NODES).findValue("runAsUser").asLong()).isEqualTo(ImageTest.user());
        assertThat(settings.node().id()).hasToString("Optional[shop-2]");
        assertThat(settings.node().host()).isEqualTo("shop-2." + DOMAIN);
        assertThat(settings.node().bind()).isEqualTo("0.0.0.0");
        assertThat(settings.node().rejoinIfRemoved()).isTrue();
        assertThat(container.at("/volumeMounts/0/mountPath").asText())
                .isEqualTo(settings.node().dataDir().toString());

        var ports = Map.of(
                "grpc", settings.grpc().port(),
                "cluster", settings.node().clusterPort(),
                "http", settings.http().port(),
                "redis", settings.redis().port(),
                "sentinel", settings.sentinel().port().orElseThrow(),
                "replication", settings.node().replicationPort());
        assertThat(ports(container, "containerPort")).isEqualTo(ports);
        assertThat(ports(objects.get("Service shop-nodes").get("spec"), "port")).isEqualTo(ports);
        assertThat(ports).containsAllEntriesOf(ports(objects.get("Service shop").get("spec"), "port"));

        var checks = ConfigFactory.parseResources("aitta-http.conf")
                .withFallback(settings.config())
                .resolve()
                .getConfig("pekko.management.health-checks");
        Map.of("startupProbe", "liveness-path", "readinessProbe", "readiness-path", "livenessProbe", "liveness-path")
                .forEach((name, key) -> {
                    JsonNode probe = container.get(name);
                    assertThat(probe.at("/httpGet/path").asText()).isEqualTo("/" + checks.getString(key));
                    assertThat(probe.at("/httpGet/scheme").asText()).isEqualTo("HTTPS");
                    assertThat(Duration.ofSeconds(probe.get("timeoutSeconds").asInt()))
                            .isGreaterThan(checks.getDuration("check-timeout"));
                });

        String absence = "--for 15m --until-restart --allow-downtime --within 20s";
        assertThat(texts(container.at("/lifecycle/preStop/exec/command")))
                .endsWith("aitta wait-healthy --timeout 2m; aitta node maintenance \"$POD_NAME\" " + absence
                        + "; sleep 5");
        StartCommands.check(List.of(("node maintenance aitta-0 " + absence).split(" ")));
        StartCommands.check(List.of("wait-healthy", "--timeout", "2m"));
        var shutdown = settings.config().getConfig("pekko.coordinated-shutdown");
        Duration phases = shutdown.getDuration("phases.before-service-unbind.timeout")
                .plus(shutdown.getDuration("phases.service-unbind.timeout"))
                .plus(shutdown.getDuration("default-phase-timeout").multipliedBy(6));
        assertThat(objects.get(NODES).findValue("terminationGracePeriodSeconds").asLong())
                .isGreaterThan(175 + phases.toSeconds());
    }

    @Test
    void podsAcceptEachOtherWithTheSecretsOfTheDocumentation() throws Exception {
        var ca = new TestCa(dir.resolve("certs"), "aitta=*." + DOMAIN + ",shop.db.svc,localhost");
        Files.copy(ca.certificate("aitta"), dir.resolve("tls.crt"));
        Files.copy(ca.key("aitta"), dir.resolve("tls.key"));
        Files.copy(ca.authority(), dir.resolve("ca.crt"));
        Files.writeString(dir.resolve("tokens"), "admin " + Tokens.hashed(Tokens.create()) + " admin\n");
        var objects = render("");
        try (var one = Security.open(settings(objects, 0), System::currentTimeMillis);
                var other = Security.open(settings(objects, 1), System::currentTimeMillis)) {
            assertThat(one.isInsecure()).isFalse();
            var client = one.nodeTls().orElseThrow();
            var server = other.nodeTls().orElseThrow();
            Handshake.between(
                    client.createClientSSLEngine("shop-1." + DOMAIN, 7401),
                    server.createServerSSLEngine("shop-0." + DOMAIN, 7401));
            assertThatThrownBy(() -> Handshake.between(
                            client.createClientSSLEngine("elsewhere.example.com", 7401),
                            server.createServerSSLEngine("shop-0." + DOMAIN, 7401)))
                    .isInstanceOf(SSLException.class);
        }
    }

    @Test
    void theAuthoritiesForClientsComeFromASecretOfTheirOwn() throws Exception {
        var objects = render("security: {clientCaSecret: users}");
        assertThat(SecuritySettings.read(settings(objects, 0)).clientAuthorities())
                .contains(dir.resolve("client-ca.crt"));
        assertThat(objects.get(NODES).toString())
                .contains("{\"name\":\"users\",\"items\":[{\"key\":\"ca.crt\",\"path\":\"client-ca.crt\"}]}");
    }

    @Test
    void withoutSecurityNoSecretIsNeeded() throws Exception {
        var objects = render(MINIMAL + "serviceMonitor: {enabled: true}");
        assertThat(objects.values().toString()).doesNotContain("\"secret", "aitta-monitor", "HTTPS", "AITTA_CA");
        assertThat(settings(objects, 0).config().getBoolean("aitta.security.insecure"))
                .isTrue();
    }

    @Test
    void valuesReachTheNodesAndTheJobs() throws Exception {
        var objects = render(EVERYTHING);
        var settings = settings(objects, 4);
        assertThat(settings.node().weight()).isEqualTo(7);
        assertThat(settings.node().zone()).isEqualTo("east");
        assertThat(settings.config().getString("aitta.journal.backend")).isEqualTo("postgres");
        assertThat(objects.get(NODES).toString())
                .contains("AITTA_LOG_FORMAT", "/etc/quotas", "\"fast\"", "podAntiAffinity", "\"team\"");
        assertThat(objects.get("NetworkPolicy shop").toString()).contains("monitoring", "4317", "6432");
        JsonNode values = DeployFiles.tree(EVERYTHING);
        for (String name : List.of(
                NODES,
                "CronJob shop-backup",
                "Job shop-restore",
                "Job shop-check",
                "Job shop-drain",
                "Job shop-remove")) {
            JsonNode pod = objects.get(name).findValue("template").get("spec");
            assertThat(pod.at("/containers/0/image").asText()).isEqualTo("my/aitta:1.2");
            for (String key : List.of("imagePullSecrets", "nodeSelector", "tolerations")) {
                assertThat(pod.get(key)).as("%s of %s", key, name).isEqualTo(values.get(key));
            }
        }

        var backup = texts(objects.get("CronJob shop-backup").findValue("command"));
        assertThat(backup)
                .startsWith("aitta", "backup", "create", "s3://backups/new")
                .endsWith("--full");
        StartCommands.check(backup.subList(1, backup.size()));
        var restore = texts(objects.get("Job shop-restore").findValue("command"));
        assertThat(restore).endsWith("restore", "s3://backups/old", "--until", "3");
        StartCommands.check(restore.subList(3, restore.size()));
        StartCommands.check(
                List.of(restore.get(2).replaceAll("^aitta | &&.*", "").split(" ")));
        assertThat(helm(EVERYTHING, "template", "shop", "--is-upgrade").succeeded())
                .doesNotContain("shop-restore");
    }

    @Test
    void aContinuousBackupReplacesTheCronJobAndNeverRunsTwice() throws Exception {
        var objects = render("backup: {location: 's3://backups/shop', follow: true, retention: 30d}");
        assertThat(objects).doesNotContainKey("CronJob shop-backup");
        JsonNode spec = objects.get("Deployment shop-backup").get("spec");
        assertThat(spec.get("replicas").asInt()).isOne();
        assertThat(spec.at("/strategy/type").asText()).isEqualTo("Recreate");
        assertThat(spec.at("/template/metadata/labels"))
                .isEqualTo(spec.at("/selector/matchLabels"))
                .containsAll(objects.get("NetworkPolicy shop-jobs").at("/spec/podSelector/matchLabels"));
        var command = texts(spec.findValue("command"));
        assertThat(command).endsWith("s3://backups/shop", "--follow", "--retention=30d");
        StartCommands.check(command.subList(1, command.size()));
    }

    @Test
    void backupAndRestoreEachGetTheirOwnKeyFile() throws Exception {
        for (boolean follows : List.of(false, true)) {
            var objects = render("""
                    backup: {location: 's3://backups/new', keySecret: new-key, follow: %s}
                    restore: {location: 's3://backups/old', keySecret: old-key}
                    """.formatted(follows));
            var secrets = Map.of(
                    follows ? "Deployment shop-backup" : "CronJob shop-backup",
                    "new-key",
                    "Job shop-restore",
                    "old-key");
            secrets.forEach((name, secret) -> {
                JsonNode pod = objects.get(name).findValue("template");
                assertThat(pod.findValuesAsText("secretName")).containsExactly(secret);
                assertThat(pod.findValuesAsText("mountPath")).contains("/etc/aitta-backup");
                assertThat(pod.findValue("env").toString())
                        .contains("AITTA_BACKUP_KEY_FILE", "/etc/aitta-backup/backup.key");
            });
            assertThat(objects.get(NODES).toString()).doesNotContain("new-key", "old-key");
        }
    }

    @Test
    void jobsMayConnectToNodesAndToS3ButGetNoRequestsAndNoPrivateKey() throws Exception {
        var objects = render(EVERYTHING);
        JsonNode backup = objects.get("CronJob shop-backup").findValue("template");
        JsonNode labels = backup.at("/metadata/labels");
        JsonNode fromJobs = objects.get("NetworkPolicy shop").at("/spec/ingress/1");
        assertThat(fromJobs.findValue("matchLabels")).isEqualTo(labels);
        assertThat(fromJobs.findValuesAsText("port")).containsExactly("7400");
        JsonNode ofJobs = objects.get("NetworkPolicy shop-jobs").get("spec");
        assertThat(ofJobs.at("/podSelector/matchLabels")).isEqualTo(labels);
        assertThat(ofJobs.get("egress")).hasToString("[{}]");
        assertThat(objects.get("Service shop").at("/spec/selector"))
                .isEqualTo(objects.get(NODES).at("/spec/selector/matchLabels"))
                .anyMatch(label -> !texts(labels).contains(label.asText()));
        assertThat(backup.at("/spec/volumes").findValuesAsText("key")).containsExactly("ca.crt", "admin-token");

        JsonNode closed = render("networkPolicy: {clients: [], monitors: []}").get("NetworkPolicy shop");
        assertThat(closed.at("/spec/ingress"))
                .allMatch(rule -> !rule.path("from").isEmpty());
    }

    @Test
    void prometheusScrapesEveryPodOnceWithTlsAndAToken() throws Exception {
        var objects = render("serviceMonitor: {enabled: true}");
        JsonNode monitor = objects.get("ServiceMonitor shop").get("spec");
        JsonNode labels = objects.get("Service shop-nodes").at("/metadata/labels");
        assertThat(monitor.at("/selector/matchLabels"))
                .isEqualTo(labels)
                .isNotEqualTo(objects.get("Service shop").at("/metadata/labels"));
        assertThat(labels.get(monitor.get("jobLabel").asText()).asText()).isEqualTo("aitta");
        assertThat(monitor.at("/endpoints/0/scheme").asText()).isEqualTo("https");
        assertThat(monitor.at("/endpoints/0/tlsConfig/serverName").asText()).isEqualTo("shop.db.svc");
        assertThat(monitor.at("/endpoints/0/authorization/credentials/name").asText())
                .isEqualTo("aitta-monitor");
    }

    @Test
    void wrongValuesAreRejected() throws Exception {
        var errors = Map.of(
                "replica: 3", "replica",
                "replicas: 0", "replicas",
                "backup: {location: /backups}", "location",
                "{backup: {location: 's3://a/b/'}, restore: {location: 's3://a/b'}}", "must differ");
        for (var wrong : errors.entrySet()) {
            var outcome = helm(wrong.getKey(), "template", "shop");
            assertThat(outcome.code()).as(wrong.getKey()).isNotZero();
            assertThat(outcome.err()).contains(wrong.getValue());
        }
        assertThat(helm("", "template", "a".repeat(37)).err()).contains("at most 36");
    }

    /** The objects of the release "shop" in the namespace "db", by kind and name. */
    private Map<String, JsonNode> render(String values) throws Exception {
        var objects = new LinkedHashMap<String, JsonNode>();
        for (JsonNode object :
                DeployFiles.documents(helm(values, "template", "shop").succeeded())) {
            objects.put(
                    object.get("kind").asText() + " "
                            + object.at("/metadata/name").asText(),
                    object);
        }
        return objects;
    }

    private Outcome helm(String values, String... arguments) throws Exception {
        Path file = Files.writeString(dir.resolve("values.yaml"), values);
        var command = new ArrayList<>(List.of("helm"));
        command.addAll(List.of(arguments));
        command.addAll(List.of(CHART.toString(), "--namespace=db", "--values=" + file));
        var helm = new ProcessBuilder(command);
        helm.environment().put("KUBECACHEDIR", dir.resolve("cache").toString());
        return Outcome.of(helm, dir);
    }

    /** The settings with which a pod starts, with the test's directory in place of /etc/aitta. */
    private Settings settings(Map<String, JsonNode> objects, int pod) throws Exception {
        JsonNode config = objects.get("ConfigMap shop-config").get("data");
        Files.writeString(
                dir.resolve("node.conf"), config.get("node.conf").asText().replace("/etc/aitta", dir.toString()));
        return Settings.load(StartCommands.serve(texts(objects.get(NODES).at(CONTAINER + "/args")).stream()
                .map(word -> word.replace("/etc/aitta", dir.toString())
                        .replace("$(POD_NAME)", "shop-" + pod)
                        .replace("$(SEEDS)", config.get("seeds").asText()))
                .toList()));
    }

    private static Map<String, Integer> ports(JsonNode owner, String key) {
        var ports = new LinkedHashMap<String, Integer>();
        owner.get("ports")
                .forEach(port ->
                        ports.put(port.get("name").asText(), port.get(key).asInt()));
        return ports;
    }

    private static List<String> texts(JsonNode container) {
        var texts = new ArrayList<String>();
        container.forEach(element -> texts.add(element.asText()));
        return texts;
    }
}
