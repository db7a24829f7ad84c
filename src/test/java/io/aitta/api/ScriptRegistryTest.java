package io.aitta.api;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.kv.redis.Scripts;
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
    private final ScriptRegistry here = new ScriptRegistry(partitions);
    private final ScriptRegistry there = new ScriptRegistry(partitions);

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
        generated.forEach(source ->
                new ScriptRegistry(partitions).resolve("eval", List.of(source)).join());
        assertThat(List.of(SOURCE, generated.get(0), generated.get(10)))
                .map(this::isKnown)
                .containsExactly(true, false, true);
    }

    private boolean isKnown(ByteString source) {
        return there.resolve("evalsha", List.of(ByteString.copyFromUtf8(Scripts.sha(source))))
                .handle((command, failure) -> failure == null)
                .join();
    }
}
