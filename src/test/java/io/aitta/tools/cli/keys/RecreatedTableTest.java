package io.aitta.tools.cli.keys;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.ObjectMapper;
import io.aitta.SingleNodeFixture;
import io.aitta.proto.v1.BeginLoadRequest;
import io.aitta.proto.v1.LoadMode;
import io.aitta.redis.port.RespClient;
import io.aitta.tools.cli.Shell;
import io.aitta.tools.transfer.load.LoadTarget;
import io.aitta.tools.transfer.load.TableLoader;
import java.io.IOException;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Nothing of a dropped table is taken for the new table of its name. */
@Timeout(60)
class RecreatedTableTest extends SingleNodeFixture {
    private final Shell shell = new Shell(endpoints());

    @ParameterizedTest
    @ValueSource(ints = {1, 2})
    void versionsContinueAboveTheOldOnesAndTheFirstWatchHolds(int partitions) throws IOException {
        var key = copyFromUtf8("a");
        long old = createTable("t", 1).set(key, key).await();
        dropTable("t");
        var table = createTable("t", partitions);

        try (var redis = new RespClient(aitta.redisAddress())) {
            redis.call("SELECT", "t");
            redis.call("WATCH", "a", "b");
            redis.call("MULTI");
            redis.call("MSET", "a", "1", "b", "2");
            assertThat(redis.call("EXEC")).hasToString("[OK]");
        }
        assertThat(table.timeToLive(key).await().orElseThrow().version()).isGreaterThan(old + 1);
    }

    @Test
    void aVersionThatADoubleWouldRoundIsAStringInJson() throws IOException {
        var load = BeginLoadRequest.newBuilder()
                .setTable("much-restored")
                .setMode(LoadMode.LOAD_MODE_IF_EMPTY)
                .setDescription("restore")
                .setSource("backup")
                .setAboveRecoveryEpoch(600);
        var loader = TableLoader.begin(
                LoadTarget.of(aitta.client()), load.build(), new TableLoader.Listener() {}, () -> false);
        loader.fill((slots, sink) -> {});
        loader.finish(List.of());

        var json = shell.runLine("-t much-restored -o json set a 1").out();
        var version = new ObjectMapper().readTree(json).get("version");
        assertThat(version.textValue()).isEqualTo(Long.toString(loader.load().getVersion() + 1));
        shell.withInput("{\"if\":[{\"key\":\"a\",\"version\":" + version
                        + "}],\"then\":[{\"op\":\"del\",\"key\":\"a\"}]}")
                .runLine("-t much-restored txn -")
                .prints("OK\ndel a\tOK\n");
    }
}
