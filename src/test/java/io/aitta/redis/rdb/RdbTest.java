package io.aitta.redis.rdb;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.kv.Commands;
import io.aitta.kv.MemoryState;
import io.aitta.kv.types.Element;
import io.aitta.proto.v1.RedisReply;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;

/** DUMP and RESTORE without a node. {@code RedisImportTest} exchanges payloads with a real Redis. */
class RdbTest {
    private static final long NOW = 1_000;

    /** What Redis 6.2 and 7.2 have dumped, by a pattern for the content. */
    private static final Map<String, List<String>> PAYLOADS = Map.of(
            "7 -7 300 70000 -9000000 5000000000 a{30}",
                    List.of(
                            "DgHDMkBJBEkAAAAoIAMcBwAA+AL++QPALAEE8HARAQXQwKt2/wbgAPIFKgEgHwIKHmHgEwABYf8JAK3FLLylvlf3",
                            "EgECwyxARB5EAAAABwAHAd/5AsEsAvJwEQEE88Crdv8F9ADyBSoBIB0CCZ5h4BQAAR//CwA+Cj7PX96dRQ=="),
            "a 1", List.of("DRAQAAAADQAAAAIAAAFhA/L/CQDgqCRfPQa9jw==", "EAwMAAAAAgCBYQIBAf8LAO15LptXiA1S"),
            "a 1.5", List.of("DBMTAAAADQAAAAIAAAFhAwMxLjX/CQDtT2zU14VZ2Q==", "EQ8PAAAAAgCBYQKDMS41BP8LAGHT02p9EZQR"),
            "a", List.of("AgEBYQkAsmS4shBUedw=", "FAoKAAAAAQCBYQL/CwD333/bme97dA=="),
            "entry 1-1 f v state 1-1 1 0-0 group g 1-1 -?1 consumer g c (\\d{13}) \\1 pending g 1-1 c \\1 1",
                    List.of(
                            "DwEQAAAAAAAAAAEAAAAAAAAAAR0dAAAACgABAQABAQGBZgIAAQIBAAEAAYF2AgQB/wEBAQEBZwEBAQAAAAAAAAABAAAA"
                                    + "AAAAAAGA5j62ogEAAAEBAWOA5j62ogEAAAEAAAAAAAAAAQAAAAAAAAABCQBmicyzzQwJow==",
                            "FQEQAAAAAAAAAAEAAAAAAAAAAR0dAAAACgABAQABAQGBZgIAAQIBAAEAAYF2AgQB/wEBAQEBAAABAQFnAQEBAQAAAAAA"
                                    + "AAABAAAAAAAAAAHq6D62ogEAAAEBAWPq6D62ogEAAOroPraiAQAAAQAAAAAAAAABAAAAAAAAAAELADzQGjfDXhAN"));

    private MemoryState state = new MemoryState();

    @Test
    void payloadsOfRedisSurviveRestoreAndDump() {
        PAYLOADS.forEach((content, payloads) -> payloads.forEach(payload -> {
            assertThat(restore(0, bytes(payload), "REPLACE")).isEqualTo("OK");
            assertThat(Rdb.decode(read("dump").getText(), 1 << 20, bytes -> {}).elements().stream()
                            .flatMap(element -> element.items().stream())
                            .map(ByteString::toStringUtf8)
                            .collect(Collectors.joining(" ")))
                    .matches(content);
        }));
    }

    @Test
    void aHashOfTinyFieldsIsDecodedIfItsRowsFitIntoTheLimit() {
        // The type, 63 fields of one byte with empty values, and a footer. The limit allows 100 bytes for each row.
        var payload = ByteString.copyFromUtf8("\4?" + "\1f\0".repeat(63) + "\0".repeat(10));

        assertThat(Rdb.decode(payload, 63 * 100, bytes -> {}).elements()).hasSize(63);
    }

    @Test
    void aMutatedPayloadIsRejectedOrBecomesAValidValue() {
        var random = new Random(1);
        for (String payload :
                PAYLOADS.values().stream().flatMap(List::stream).sorted().toList()) {
            for (int i = 0; i < 300; i++) {
                state = new MemoryState();
                byte[] mutated = bytes(payload).toByteArray();
                mutated[random.nextInt(mutated.length - 10)] = (byte) random.nextInt(random.nextBoolean() ? 22 : 256);
                var body = ByteString.copyFrom(mutated, 0, mutated.length - Long.BYTES);

                String reply = restore(
                        0,
                        new RdbOutput()
                                .raw(body)
                                .littleEndian(Rdb.crc(body), Long.BYTES)
                                .written());

                if (reply.equals("OK")) {
                    assertThat(restore(0, read("dump").getText(), "REPLACE")).isEqualTo("OK");
                } else {
                    assertThat(reply).startsWith("ERR Bad data format");
                    assertThat(state.values()).isEmpty();
                }
            }
        }
    }

    @Test
    void restoreHasTheOptionsOfRedis() {
        var set = bytes(PAYLOADS.get("a").get(0));
        assertThat(restore(0, set.substring(1))).contains("checksum");
        assertThat(restore(-1, set)).contains("Invalid TTL");
        assertThat(restore(0, set, "FREQ", 256)).contains("Invalid FREQ");
        assertThat(restore(0, set, "FREQ", 1, "IDLETIME", 1)).contains("syntax");
        assertThat(restore(50, set, "IDLETIME", 1)).isEqualTo("OK");
        assertThat(read("pttl").getInteger()).isEqualTo(50);
        assertThat(restore(0, set)).startsWith("BUSYKEY");
        assertThat(restore(NOW + 7, set, "REPLACE", "ABSTTL")).isEqualTo("OK");
        assertThat(read("pttl").getInteger()).isEqualTo(7);
        assertThat(restore(NOW - 7, set, "REPLACE", "ABSTTL")).isEqualTo("OK");
        assertThat(state.values()).isEmpty();
    }

    private String restore(Object... arguments) {
        var command = Element.of("restore", "k").and(Element.of(arguments).items());
        var outcome = state.apply(NOW, List.of(Commands.write(command.items().toArray())))
                .get(0);
        return outcome.getRejected().getMessage() + outcome.getRedis().getText().toStringUtf8();
    }

    private RedisReply read(String command) {
        return state.get(Commands.read(Commands.command(command, "k")), NOW).getRedis();
    }

    private static ByteString bytes(String base64) {
        return ByteString.copyFrom(Base64.getDecoder().decode(base64));
    }
}
