package io.aitta.tools.cli.keys;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.api.Eventually;
import io.aitta.kv.rows.LiveImportState;
import io.aitta.proto.v1.BeginLoadRequest;
import io.aitta.proto.v1.LoadMode;
import io.aitta.redis.port.RealRedis.Current;
import io.aitta.redis.port.RespClient;
import io.aitta.tools.transfer.load.LoadTarget;
import java.io.IOException;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The first copy of {@code import --follow} from a real server, which is a load. */
@Tag("slow")
@Timeout(180)
class FollowLoadTest extends LiveImportFixture {
    private final LoadTarget node = LoadTarget.of(aitta.client());

    @AfterEach
    void cancelLoad() {
        shell.runLine("table cancel-load default");
    }

    @Test
    void aStringThatOnlyFitsAsALargeBitmapIsNamed() throws IOException {
        var server = start(Current.VALKEY, "");
        run(server.client(), "SETRANGE model 17000000 x");
        assertThat(follow(server).interrupt().err()).containsOnlyOnce("key 'model': the string exceeds");
    }

    @Test
    void itReplacesWhatAKilledImportHasLeftAndKeepsIndexesAndExpiredKeys() throws IOException {
        var server = start(Current.VALKEY, "--enable-debug-command yes");
        run(
                server.client(),
                "DEBUG SET-ACTIVE-EXPIRE 0",
                "SET expired 1 PX 1",
                "HSET doc t x",
                "SELECT 2",
                "RPUSH a 1 2",
                "SET b 2 EX 7200",
                "SELECT 0");
        createTable("2", 2);
        run(table, "FT.CREATE index SCHEMA t TAG", "FOLLOW START killed " + LiveImportState.START, "HSET stale t x");
        abandonLoad("import --follow");

        follow(server).close();

        for (String name : List.of("default", "2")) {
            assertThat(node.describe(name).getTable().getLoadSource()).startsWith("import --follow");
        }
        Eventually.holds(() -> assertThat(table.call("FT.SEARCH", "index", "@t:{x}", "NOCONTENT"))
                .hasToString("[1, doc]"));
        assertThat(table.call("GET", "expired")).isNull();
        // A renewal that was on its way, here from a source that the import does not use.
        Object run = ((List<?>) table.call("FOLLOW", "STATUS")).get(0);
        run(table, "REPLAY " + run + " FROM 9 k 0 16383 " + LiveImportState.START + " 1 2 PERSIST expired");
        assertThat(table.call("GETDEL", "expired")).isEqualTo("1");
        succeed(importing(server, "--finish"));
        succeed("-t 2 get b").prints("2\n");
    }

    @Test
    void aFailureChangesNothingAndItsAdviceWorks() throws IOException {
        var server = start(Current.VALKEY, "");
        run(server.client(), "SET a 1", "SET " + "k".repeat(9_000) + " 1");
        abandonLoad("restore");

        assertThat(errorOf(importing(server, "--follow")))
                .contains("unfinished restore", "'aitta table cancel-load default'");
        succeed("table cancel-load default");
        assertThat(errorOf(importing(server, "--follow"))).contains("key-bytes", "'--resume --on-error skip'");
        assertThat(table.call("DBSIZE")).isEqualTo(0L);
        assertThat(table.call("FOLLOW", "STATUS")).isNull();
        follow(server, server, "--follow --resume --on-error skip").close();

        assertThat(shell.runLine(importing(server, "--finish")).out()).endsWith("failed 1\n");
        assertThat(table.call("GET", "a")).isEqualTo("1");
    }

    @Test
    void asWritesDoesNotReplaceTheTable() throws IOException {
        var server = start(Current.VALKEY, "");
        run(server.client(), "RPUSH a 1");
        long epoch = node.describe("default").getTable().getCreatedEpoch();

        follow(server, server, "--follow --as-writes").close();

        assertThat(node.describe("default").getTable().getCreatedEpoch()).isEqualTo(epoch);
        assertThat(table.call("LINDEX", "a", "0")).isEqualTo("1");
    }

    private void abandonLoad(String description) {
        node.begin(BeginLoadRequest.newBuilder()
                .setTable("default")
                .setMode(LoadMode.LOAD_MODE_OVERWRITE)
                .setReplacesEpoch(node.describe("default").getTable().getCreatedEpoch())
                .setDescription(description)
                .setSource("killed")
                .build());
    }

    private static void run(RespClient side, String... commands) {
        for (String command : commands) {
            assertThat(String.valueOf(side.call(command.split(" "))))
                    .as(command)
                    .doesNotStartWith("-");
        }
    }
}
