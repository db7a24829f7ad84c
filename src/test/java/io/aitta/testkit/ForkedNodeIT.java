package io.aitta.testkit;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Some tests leave the node broken. Each must find it ready. */
@Timeout(240)
@Tag("forked")
class ForkedNodeIT {
    @RegisterExtension
    static final AittaExtension aitta = AittaExtension.cluster(1);

    @Test
    void aPausedNodeDoesNotRespond() {
        var node = readyNode();
        node.pause();
        assertThat(node.isAlive()).isTrue();
        assertThat(node.isReady()).isFalse();
    }

    @Test
    void aRestartedNodeIsAnotherProcessWithTheSameData() {
        var node = readyNode();
        var table = aitta.createTable(1);
        table.set("greeting", "hello").await();
        long before = node.pid();
        node.restart();
        assertThat(node.pid()).isNotEqualTo(before);
        assertThat(table.get("greeting").await().orElseThrow().utf8()).isEqualTo("hello");
    }

    @Test
    void aStoppedNodeCannotBePaused() {
        var node = readyNode();
        assertThatThrownBy(node::start).hasMessageContaining("n1 is running");
        node.stop();
        assertThatThrownBy(node::pause).hasMessageContaining("n1 has exited");
    }

    @Test
    void aNodeThatCannotStartShowsItsError() {
        readyNode();
        var misspelt = new Deployment.Spec(
                1, Map.of("aitta.grpc.prot", "1"), Optional.of(TestNode.DEFAULT_JVM_OPTIONS), false);
        assertThatThrownBy(misspelt::start)
                .hasMessageContainingAll("n1 has exited with status 2", "did you mean aitta.grpc.port?");
    }

    private static TestNode readyNode() {
        var node = aitta.nodes().get(0);
        assertThat(node.isReady()).isTrue();
        return node;
    }
}
