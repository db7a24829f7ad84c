package io.aitta.testkit;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.Cores;
import io.aitta.LauncherOptions;
import io.aitta.redis.port.RespClient;
import java.util.Collections;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** The default limits, with the heap that they need, through a node that is not the primary, and across its loss. */
@Timeout(180)
@Tag("nightly")
class RealSizesIT {
    private static final String VALUE = "0123456789abcdef".repeat(1 << 20);

    @RegisterExtension
    static final AittaExtension aitta = AittaExtension.cluster(3)
            .jvmOptions(Stream.concat(
                            Stream.of("-Xmx1g", "-XX:TieredStopAtLevel=1", Cores.JVM_OPTION),
                            LauncherOptions.COLLECTOR.stream())
                    .toArray(String[]::new))
            .set("aitta.grpc.default-deadline", "60 s");

    @Test
    void valuesOf32MiBAndRepliesOf48MiBSurviveTheirPrimary() {
        var table = aitta.client().table("default");
        table.set("grpc", VALUE).await();
        var primary = aitta.primaryOf("default", "grpc");
        var other =
                aitta.nodes().stream().filter(node -> node != primary).findAny().orElseThrow();
        try (var redis = new RespClient(other.redisAddress())) {
            assertThat(redis.call("RPUSH", "list", VALUE, VALUE, VALUE)).isEqualTo(3L);
            String largest = VALUE.repeat(2);
            assertThat(redis.call("HSET", "hash", "field", largest)).isEqualTo(1L);
            assertThat(redis.call("SET", "k", largest + "x")).asString().contains("exceeds maximum allowed size");

            primary.kill();

            var reply = redis.call("EVAL", "return redis.call('lpop', 'list', 3)", "0");
            assertThat(Collections.nCopies(3, VALUE).equals(reply)).isTrue();
            assertThat(largest.equals(redis.call("HGET", "hash", "field"))).isTrue();
            assertThat(redis.call("EXISTS", "list", "k")).isEqualTo(0L);
            redis.write("GET grpc\r\n".repeat(70));
            for (int i = 0; i < 70; i++) {
                assertThat(VALUE.equals(redis.reply())).isTrue();
            }
        }
        var read = table.execute(List.of(ByteString.copyFromUtf8("GET"), ByteString.copyFromUtf8("grpc")))
                .await();
        assertThat(VALUE.equals(read.getText().toStringUtf8())).isTrue();
    }
}
