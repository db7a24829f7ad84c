package io.aitta.backup.restore;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.backup.BackupException;
import io.aitta.backup.BackupFixture;
import io.aitta.backup.BackupRepository;
import io.aitta.backup.restore.Restore.Phase;
import io.aitta.cli.Shell;
import io.aitta.cli.keys.EveryType;
import io.aitta.client.AittaTable;
import io.aitta.proto.v1.AlterTableRequest;
import io.aitta.proto.v1.MergeStep;
import io.aitta.proto.v1.MergeStepKind;
import io.aitta.proto.v1.TableOptions;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Merges the Redis database 7, which has two partitions. The keys a and b are in different ones. */
@Tag("slow")
@Timeout(300)
class MergeTest extends BackupFixture {
    private static final String TABLE = "7";

    private final Shell shell = new Shell(endpoints());
    private final EveryType redis = new EveryType(aitta.redisAddress());
    private final AittaTable table = aitta.client().table(TABLE).withDeadline(TIMEOUT);

    @TempDir
    private Path root;

    /** Ends a merge as kill -9 does, without its clean-up. */
    private static final class Killed extends Error {}

    @BeforeEach
    void split() {
        redis.run("SELECT " + TABLE);
        splitTable(TABLE, 2);
        redis.run("MSET a 1 b 2");
    }

    @AfterEach
    void close() {
        redis.close();
    }

    @Test
    void aMergeKeepsKeysAndOptionsAndRaisesVersionsHoweverOftenItIsKilled() {
        redis.fill();
        long version = table.set("version", "1").await();
        alterTable(TABLE, TableOptions.newBuilder().setMaxValueBytes(100).setDefaultTimeToLiveMillis(36_000_000));
        var options = target.table(TABLE).orElseThrow().getOptions();
        var before = redis.content();

        for (var phase : List.of(Phase.VERIFY, Phase.WRITE, Phase.READ_BACK)) {
            killIn(phase);
            assertIsPaused();
        }
        assertThat(shell.runLine("table merge 7 --cancel").err()).contains("only in the backup");
        assertThat(shell.runLine("table merge 7 " + root.resolve("other")).err())
                .contains("use the location of the interrupted merge");
        assertThat(shell.runLine("check").out()).contains("table 7 is paused for a merge");
        // As on another machine, which lacks the progress file.
        String merge = "table merge 7 " + root.resolve("merge") + " --grace 1ms --yes";
        assertThat(run(merge)).startsWith("table 7 has 1 partition: restored " + before.size() + " keys");
        assertThat(run(merge)).contains("1 partition already");

        assertThat(redis.content()).isEqualTo(before);
        assertThat(target.table(TABLE).orElseThrow().getOptions()).isEqualTo(options);
        assertThat(table.get("version").await().orElseThrow().version()).isGreaterThan(version);
        redis.run("FT.CREATE index PREFIX 1 doc SCHEMA t TAG");
        redis.run("HSET doc t x");
        assertThat(redis.run("FT.SEARCH index @t:{x} NOCONTENT")).hasToString("[1, doc]");
    }

    @Test
    void regularBackupsAndSplitsContinueAfterAMerge() throws IOException {
        Path regular = root.resolve("regular");
        schedule(regular);
        redis.run("MSET a 3 b 4");
        Instant time = source.now().plusMillis(10);
        Await.until("that time has passed", () -> source.now().isAfter(time.plusMillis(10)));
        schedule(regular);
        merge(state -> {});
        long version = table.set("a", "5").await();
        splitTable(TABLE, 2);
        redis.run("MSET a 6 b 7");
        schedule(regular);
        merge(state -> {});

        assertThat(redis.run("MGET a b")).hasToString("[6, 7]");
        assertThat(table.get("a").await().orElseThrow().version()).isGreaterThan(version);
        String restore = "restore " + regular + " --table 7 --partitions 1 --as ";
        run(restore + "earlier --until " + time);
        run(restore + "newest");
        assertThat(content("newest")).isEqualTo(content(TABLE));
        assertThat(target.table("earlier").orElseThrow().getPartitions()).isOne();
        redis.run("SELECT earlier");
        assertThat(redis.run("MGET a b")).hasToString("[3, 4]");
    }

    @Test
    void aMergeThatFailsEarlyOrIsCancelledLosesNoLaterWrite() throws IOException {
        Path unwritable = Files.createFile(root.resolve("file")).resolve("merge");
        var rejected = shell.runLine("--timeout 60s table merge 7 " + unwritable + " --grace 1ms --yes");
        assertThat(rejected.status()).isNotZero();
        assertThat(rejected.err()).contains(unwritable.getParent().toString()).doesNotContain("paused");

        assertThatThrownBy(() -> merge(state -> {
                    throw new BackupException("corrupt");
                }))
                .hasMessage("corrupt");
        assertThat(redis.run("INCR a")).isEqualTo(2L);

        killIn(Phase.VERIFY);
        long id = target.table(TABLE).orElseThrow().getMerge().getId();
        run("table merge 7 --cancel");
        assertThat(redis.run("INCR a")).isEqualTo(3L);
        var replace = MergeStep.newBuilder()
                .setKind(MergeStepKind.MERGE_STEP_KIND_REPLACE)
                .setId(id)
                .setNextId(1)
                .setBackup("outdated");
        var late =
                AlterTableRequest.newBuilder().setName(TABLE).setMerge(replace).build();
        assertThatThrownBy(() -> aitta.client().admin().alterTable(late)).hasMessageContaining("has cancelled");
        assertThat(redis.run("MGET a b")).hasToString("[3, 2]");
    }

    @Test
    void aFailedReadBackAdvisesARepetitionThatWorks() throws IOException {
        var stray = new io.aitta.transfer.Row(ByteString.copyFromUtf8("stray"), ByteString.EMPTY, OptionalLong.empty());
        var hasStrayKey = new AtomicBoolean();
        assertThatThrownBy(() -> merge(state -> {
                    if (state.phase() == Phase.WRITE && !hasStrayKey.getAndSet(true)) {
                        long id = target.table(TABLE).orElseThrow().getMerge().getId();
                        new RestoreTarget.ClientTarget(aitta.client(), TIMEOUT, id)
                                .write(TABLE, stray, OptionalLong.empty())
                                .toCompletableFuture()
                                .join();
                    }
                }))
                .hasMessageContainingAll("instead of 2", "Repeat the merge")
                .hasMessageNotContaining("--");

        merge(state -> {});
        assertThat(redis.run("MGET a b stray")).hasToString("[1, 2, null]");
    }

    private void assertIsPaused() {
        for (String command :
                List.of("GET a", "SET a 0", "MSET a 0 b 0", "BLPOP q 1", "DBSIZE", "SCAN 0", "FLUSHALL")) {
            assertThatThrownBy(() -> redis.run(command), command).hasMessageStartingWith("LOADING");
        }
        // The Java client would retry until its deadline, so HTTP stands for the services of gRPC.
        var key = URI.create("http://127.0.0.1:" + aitta.httpAddress().getPort() + "/aitta/v1/tables/7/keys/a");
        for (String method : List.of("GET", "DELETE")) {
            var request = HttpRequest.newBuilder(key)
                    .version(HttpClient.Version.HTTP_1_1)
                    .method(method, HttpRequest.BodyPublishers.noBody())
                    .build();
            assertThat(HttpClient.newHttpClient()
                            .sendAsync(request, HttpResponse.BodyHandlers.ofString())
                            .join()
                            .body())
                    .contains("TABLE_PAUSED");
        }
    }

    private void killIn(Phase phase) {
        assertThatThrownBy(() -> merge(state -> {
                    if (state.phase() == phase && (phase != Phase.WRITE || state.rows() > 0)) {
                        throw new Killed();
                    }
                }))
                .isInstanceOf(Killed.class);
    }

    private void merge(Consumer<Restore.State> progress) throws IOException {
        var listener = new Merge.Listener() {
            @Override
            public void restoring(Restore.State state) {
                progress.accept(state);
            }
        };
        var options = new Merge.Options(TABLE, Duration.ZERO, TIMEOUT, root);
        new Merge(aitta.client(), BackupRepository.in(root.resolve("merge")), options, listener).run();
    }

    private String run(String line) {
        var result = shell.runLine("--timeout 60s " + line);
        assertThat(result.status())
                .as("%s: %s%s", line, result.out(), result.err())
                .isZero();
        return result.out();
    }
}
