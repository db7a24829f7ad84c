package io.aitta.redis.json;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.kv.MemoryRedis;
import io.aitta.redis.rdb.Rdb;
import io.aitta.redis.rdb.RdbFile;
import java.io.ByteArrayInputStream;
import java.io.DataInputStream;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import org.junit.jupiter.api.Test;

/** No Redis with JSON can be installed for the tests, so the bytes here are written by hand, from the formats. */
class JsonRdbTest {
    /** The encoding of modules' values, and the id of ReJSON-RL without its last byte, which is the version. */
    private static final String MODULE = "07 81 45e25238df912c";

    private final MemoryRedis redis = new MemoryRedis();

    @Test
    void dumpWritesTheEncodingOfRedisAndRestoreReadsIt() {
        redis.call("json.set k $ [1.0]");
        String payload = (String) redis.call("dump k");

        assertThat(payload.getBytes(ISO_8859_1)).startsWith(bytes(MODULE + "03 05 05 5b312e305d 00"));
        assertThat(redis.call("restore", "copy", "0", payload)).isEqualTo("OK");
        assertThat(redis.call("json.get copy")).isEqualTo("[1.0]");
    }

    @Test
    void aSnapshotYieldsDocumentsInTextAndInCborAndNamesOtherVersions() throws IOException {
        // {"a": [null, "x", 1.5 in 16 bits, 2^64 - 1, and typed arrays: u8, i16, u64, f16, bf16, f32, f64]}
        String cbor = "a1 6161 8b f6 6178 f93e00 1bffffffffffffffff d840 42 01ff d84d 42 feff d847 48 ffffffffffffffff"
                + " d854 44 003e00c0 da00010000 42 c03f d855 44 cdcccc3d d856 48 000000000000f03f";
        String file = key("03", "74", "7b7d") + key("04", "63", cbor) + key("02", "6f", "31") + "ff 0000000000000000";

        assertThat(read(file))
                .containsExactly(
                        "t {}",
                        "c {\"a\":[null,\"x\",1.5,18446744073709551615,[1,255],[-2],[18446744073709551615],[1.5,-2.0],"
                                + "[1.5],[0.1],[1.0]]}",
                        "o this version of RedisJSON's encoding is not supported; copy with 'aitta import redis://HOST' without --follow");
    }

    @Test
    void aLiveImportReplaysJsonCommands() {
        redis.call("follow start run 0");
        assertThat(redis.call("replay run 0 1 4 JSON.SET k $ [1] 2 4 JSON.ARRAPPEND k $ 2"))
                .isEqualTo(1L);
        assertThat(redis.call("json.get k")).isEqualTo("[1,2]");
    }

    private static String key(String version, String name, String value) {
        return "07 01" + name + MODULE.substring(2) + version + "05 40"
                + HexFormat.of().toHexDigits((byte) bytes(value).length) + value + "00";
    }

    private static List<String> read(String hex) throws IOException {
        var found = new ArrayList<String>();
        var file = new ByteArrayInputStream(bytes("524544495330303132" + hex));
        RdbFile.read(new DataInputStream(file), new RdbFile.Visitor() {
            @Override
            public void key(int database, ByteString key, long expiresAtMillis, Rdb.StreamedValue value) {
                value.elements().forEach(text -> found.add(key.toStringUtf8() + " " + text.text(0)));
            }

            @Override
            public void unsupported(int database, ByteString key, String problem) {
                found.add(key.toStringUtf8() + " " + problem);
            }
        });
        return found;
    }

    private static byte[] bytes(String hex) {
        return HexFormat.of().parseHex(hex.replace(" ", ""));
    }
}
