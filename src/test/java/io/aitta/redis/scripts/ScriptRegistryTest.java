package io.aitta.redis.scripts;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.api.FakePartitions;
import io.aitta.redis.commands.scripts.Scripts;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Two nodes' registries over one {@code _meta}. */
class ScriptRegistryTest {
    private static final ByteString SOURCE = ByteString.copyFromUtf8("#!lua flags=no-writes\nreturn 1");

    private final FakePartitions partitions = new FakePartitions();
    private final ScriptRegistry.Owner here = onNewNode("app");
    private final ScriptRegistry.Owner there = onNewNode("app");

    @Test
    void anEvaluatedScriptIsKnownEverywhereAndStoredOnce() {
        here.resolve("eval", List.of(SOURCE)).join();
        here.resolve("eval", List.of(SOURCE)).join();
        assertThat(isKnown(SOURCE)).isTrue();
        assertThat(partitions.writes).hasSize(1);
    }

    @Test
    void aScriptThatDoesNotCompileIsNotLoaded() {
        var invalid = ByteString.copyFromUtf8("return +");
        assertThatThrownBy(here.load(invalid)::join).hasMessageContaining("Error compiling script");
        assertThat(isKnown(invalid)).isFalse();
        assertThat(partitions.writes).as("_meta compiles nothing for clients").isEmpty();
    }

    @Test
    @Tag("slow")
    void evalWorksWithoutMeta() {
        partitions.onWrite = (partition, operation) -> new CompletableFuture<>();
        assertThat(here.resolve("eval", List.of(SOURCE))).succeedsWithin(Duration.ofSeconds(10));
    }

    @Test
    @Tag("slow")
    void generatedScriptsEvictTheOldestOfThemButNoLoadedOne() {
        here.load(SOURCE).join();
        var generated = IntStream.range(0, 40)
                .mapToObj(i -> ByteString.copyFromUtf8("--" + i + " ".repeat(500_000)))
                .toList();
        generated.forEach(
                source -> onNewNode("app").resolve("eval", List.of(source)).join());
        assertThat(List.of(SOURCE, generated.get(0), generated.get(10)))
                .map(this::isKnown)
                .containsExactly(true, false, true);
    }

    @Test
    void aTokenCannotEvictTheScriptsOfAnotherToken() {
        here.load(SOURCE).join();
        for (int i = 0; i < 34; i++) {
            onNewNode("other")
                    .load(ByteString.copyFromUtf8("--" + i + " ".repeat(500_000)))
                    .join();
        }
        assertThat(isKnown(SOURCE)).isTrue();
    }

    @Test
    void aTokenCannotUseUpTheScriptLoadRateOfAnotherToken() {
        var node = new ScriptRegistry(partitions);
        var large = ByteString.copyFromUtf8(" ".repeat(500_000));
        assertThatThrownBy(() ->
                        IntStream.range(0, 1000).forEach(i -> node.of("other").load(large)))
                .hasMessageContaining("too many scripts");
        assertThat(node.of("app").load(SOURCE).join()).isEqualTo(Scripts.sha(SOURCE));
    }

    private ScriptRegistry.Owner onNewNode(String token) {
        return new ScriptRegistry(partitions).of(token);
    }

    private boolean isKnown(ByteString source) {
        return there.resolve("evalsha", List.of(ByteString.copyFromUtf8(Scripts.sha(source))))
                .handle((command, failure) -> failure == null)
                .join();
    }
}
