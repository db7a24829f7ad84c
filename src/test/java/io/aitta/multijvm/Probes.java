package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import java.time.Duration;
import java.util.List;

/** Checks the responses of a node to the HTTP probes {@code /startup}, {@code /ready} and {@code /alive}. */
final class Probes {
    private static final Duration LIMIT = Duration.ofSeconds(60);

    private Probes() {}

    /** Returns when the probe fails with one of these reasons. */
    static void awaitFailure(ClusterNode node, String probe, String... reasons) {
        Await.until(
                () -> node + " fails " + probe + " with " + List.of(reasons) + ": " + ask(node, probe), LIMIT, () -> {
                    String response = ask(node, probe);
                    return response.startsWith("500 ")
                            && List.of(reasons).stream().anyMatch(response::contains);
                });
    }

    static void assertPasses(ClusterNode node, String... probes) {
        for (String probe : probes) {
            assertThat(ask(node, probe)).as("%s of %s", probe, node).startsWith("200 ");
        }
    }

    /** Returns when all three probes have passed. */
    static void awaitHealthy(ClusterNode node) {
        for (String probe : List.of("/startup", "/ready", "/alive")) {
            Await.until(
                    () -> node + " passes " + probe + ": " + ask(node, probe),
                    LIMIT,
                    () -> ask(node, probe).startsWith("200 "));
        }
    }

    private static String ask(ClusterNode node, String probe) {
        return node.get(probe)
                .map(response -> response.statusCode() + " " + response.body())
                .orElse("no response");
    }
}
