package io.aitta.client;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.CompletableFuture.completedFuture;
import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.google.protobuf.util.JsonFormat;
import io.aitta.common.KeyHash;
import io.aitta.proto.v1.Topology;
import java.io.File;
import java.io.IOException;
import java.util.HexFormat;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** The Java client's part of the test vectors that the Python and Node.js clients pass too. */
class RoutingVectorsTest {
    private final JsonNode vectors =
            new ObjectMapper().readTree(new File("src/test/resources/conformance/routing.json"));

    RoutingVectorsTest() throws IOException {}

    @Test
    void slots() {
        assertThat(vectors.get("slots"))
                .isNotEmpty()
                .allSatisfy(vector -> assertThat(KeyHash.slotOf(key(vector)))
                        .isEqualTo(vector.get("slot").asInt()));
    }

    @Test
    void routes() throws IOException {
        var topology = Topology.newBuilder();
        JsonFormat.parser().merge(vectors.get("topology").toString(), topology);
        assertThat(vectors.get("routes")).isNotEmpty().allSatisfy(vector -> {
            var given = List.of(Endpoint.parse(vector.get("given").asText()));
            var router = new Router(
                    given, "", () -> 0, node -> completedFuture(false), (node, cluster) -> completedFuture(false));
            router.learn(topology.build());
            var place = new Router.Place(vector.get("table").asText(), key(vector));
            assertThat(Stream.generate(() -> router.pick(place, Router.Preference.PRIMARY, Set.of()))
                            .limit(100)
                            .map(Endpoint::toString))
                    .isSubsetOf(vector.get("oneOf")
                            .valueStream()
                            .map(JsonNode::asText)
                            .toList());
        });
    }

    private static byte[] key(JsonNode vector) {
        return vector.has("hex")
                ? HexFormat.of().parseHex(vector.get("hex").asText())
                : vector.get("key").asText().getBytes(UTF_8);
    }
}
