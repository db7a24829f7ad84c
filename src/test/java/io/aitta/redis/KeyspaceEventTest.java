package io.aitta.redis;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.kv.MemoryRedis;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.ValueType;
import io.aitta.redis.codec.ListIndexes;
import io.aitta.redis.codec.RedisEdits;
import java.util.List;
import java.util.Locale;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class KeyspaceEventTest {
    @Test
    void eachEventHasTheTextOfItsName() {
        assertThat(KeyspaceEvent.of("")).isEqualTo(KeyspaceEvent.IMPLIED);
        assertThat(KeyspaceEvent.of("-")).isEqualTo(KeyspaceEvent.SILENT);
        for (var event : KeyspaceEvent.values()) {
            if (event.compareTo(KeyspaceEvent.UNKNOWN) > 0) {
                assertThat(event.text())
                        .isEqualTo(event.name()
                                .toLowerCase(Locale.ROOT)
                                .replace("xgroup_", "xgroup-")
                                .replace("json_", "json."));
            }
        }
    }

    /** These commands share their code with others, and differ from those in their event. */
    @ParameterizedTest
    @ValueSource(
            strings = {
                "hincrby k f 1",
                "hincrbyfloat k f 1",
                "sadd set c",
                "srem set a",
                "sdiffstore k set",
                "sinterstore k set",
                "sunionstore k set",
                "zdiffstore k 1 zset",
                "zinterstore k 1 zset",
                "zunionstore k 1 zset",
                "zremrangebylex zset - +",
                "zremrangebyrank zset 0 0",
                "zremrangebyscore zset 1 1",
                "lpush list a",
                "rpush list a",
                "lpop list",
                "rpop list",
                "arset array 1 v",
                "armset array 1 v",
                "ardel array 0",
                "ardelrange array 0 0",
                "arinsert array v",
                "arring array 4 v",
                "arseek array 7",
                "xgroup create stream h 0",
                "xgroup createconsumer stream g d",
                "xgroup delconsumer stream g c",
                "xgroup destroy stream g",
                "xgroup setid stream g 1"
            })
    void theEventIsTheNameOfTheCommand(String line) {
        var redis = new MemoryRedis();
        List.of(
                        "sadd set a b",
                        "zadd zset 1 a 1 b",
                        "rpush list a b",
                        "arset array 0 v",
                        "xgroup create stream g 0 mkstream",
                        "xgroup createconsumer stream g c")
                .forEach(redis::call);

        redis.call(line);

        assertThat(redis.state.changes)
                .extracting(Change::getEvent)
                .containsExactly(line.replace("xgroup ", "xgroup-").split(" ")[0]);
    }

    @Test
    void anExportCopiesTheWholeListAfterAnEventOfANewerRelease() {
        var change = Event.newBuilder()
                .setKind(Event.Kind.KIND_FIELDS_CHANGED)
                .setKey(ByteString.copyFromUtf8("k"))
                .setType(ValueType.VALUE_TYPE_LIST)
                .setCommand("lshuffle")
                .build();

        assertThat(KeyspaceEvent.of("lshuffle")).isEqualTo(KeyspaceEvent.UNKNOWN);
        assertThat(RedisEdits.of(List.of(change), new ListIndexes()).get(0).commands())
                .isEmpty();
    }
}
