package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaTable;
import io.aitta.client.DeleteOutcome;
import io.aitta.client.ReadOutcome;
import io.aitta.client.WriteOutcome;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.tools.cli.Shell;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/** Requests to a real cluster succeed up to the limits. The fast tier has the requests beyond them. */
@Timeout(360)
class RequestsIT {
    private static final int KEY_BYTES = 8 << 10;
    private static final int VALUE_BYTES = 512 << 10;
    private static final Duration LIMIT = Duration.ofSeconds(30);

    @TempDir
    static Path dir;

    private static Cluster cluster;

    @RegisterExtension
    final Stage stage = new Stage();

    @BeforeEach
    void takeCluster() {
        cluster = stage.shared(Cluster.Plan.of(3));
    }

    private AittaTable ownTable() {
        return cluster.client(LIMIT).table(stage.ownTable());
    }

    @Test
    void emptyValuesAndMaximumSizeKeysAndValuesRoundTrip() {
        var table = ownTable();
        var key = random(KEY_BYTES);
        var large = random(VALUE_BYTES);
        table.set(key, ByteString.EMPTY).await();
        assertThat(table.get(key).await().orElseThrow().bytes()).isEqualTo(ByteString.EMPTY);
        table.set(key, large).await();
        assertThat(table.get(key).await().orElseThrow().bytes()).isEqualTo(large);
        assertThat(table.delete(key).await()).isTrue();
        assertThat(table.get(key).await()).isEmpty();
    }

    @Test
    void keysAndValuesMayHoldAnyBytes() {
        var table = ownTable();
        for (int i = 0; i < 256; i++) {
            var one = ByteString.copyFrom(new byte[] {(byte) i});
            table.set(one, one.concat(one)).await();
        }
        for (int i = 0; i < 256; i++) {
            var one = ByteString.copyFrom(new byte[] {(byte) i});
            assertThat(table.get(one).await().orElseThrow().bytes()).isEqualTo(one.concat(one));
        }
    }

    @Test
    void binaryValuesPassThroughFilesPipesAndHexDigits() throws IOException {
        byte[] value = random(10_000).toByteArray();
        var in = Files.write(dir.resolve("in"), value);
        var out = dir.resolve("out");
        done(aitta("set", "by-file", "--file", in.toString()));
        done(aitta("get", "by-file", "--file", out.toString()));
        assertThat(out).hasBinaryContent(value);
        try (var set = Program.aitta(dir, List.of(words("set", "by-pipe", "-")))) {
            assertThat(set.feed(value).result().status()).isZero();
        }
        assertThat(Program.run(dir, words("get", "by-pipe", "--raw")).outBytes())
                .isEqualTo(value);
        String hex = HexFormat.of().formatHex(value, 0, 100);
        done(aitta("set", "by-hex", "--hex", hex));
        assertThat(done(aitta("get", "by-hex", "--hex")).out()).isEqualTo(hex + "\n");
    }

    @Test
    void aRequestAcrossAllPartitionsReportsTheOutcomeOfEveryKey() {
        var table = ownTable();
        var entries = entries(2_000, "many-");
        assertThat(table.multiSet(entries).await()).hasSize(2_000).allMatch(WriteOutcome.Written.class::isInstance);
        var reads =
                table.multiGet(entries.stream().map(Map.Entry::getKey).toList()).await();
        for (int i = 0; i < reads.size(); i++) {
            assertThat(((ReadOutcome.Found) reads.get(i)).value().bytes())
                    .isEqualTo(entries.get(i).getValue());
        }
    }

    /** All of them are then in one partition. */
    @Test
    void theKeysOfTheLargestRequestMayHaveOneTag() {
        var table = ownTable();
        var entries = entries(10_000, "{tag}-");
        assertThat(table.multiSet(entries).await()).hasSize(10_000).allMatch(WriteOutcome.Written.class::isInstance);
        assertThat(table.multiDelete(entries.stream().map(Map.Entry::getKey).toList())
                        .await())
                .hasSize(10_000)
                .allMatch(outcome -> outcome.equals(new DeleteOutcome.Deleted(true)));
    }

    @Test
    void keysOfUnavailablePartitionsFailAndTheOthersAreWritten() {
        var admin = cluster.client(LIMIT).admin();
        admin.createTable(CreateTableRequest.newBuilder()
                .setName("thin")
                .setPartitions(6)
                .setReplicas(1)
                .build());
        var thin = cluster.client(Duration.ofSeconds(4)).table("thin");
        var lost = cluster.node(3);
        cluster.kill(lost);
        var outcomes = thin.multiSet(entries(200, "thin-")).await();
        var failed =
                outcomes.stream().filter(WriteOutcome.Failed.class::isInstance).count();
        assertThat(failed).isBetween(30L, 110L);
        assertThat(outcomes.stream()
                        .filter(WriteOutcome.Written.class::isInstance)
                        .count())
                .isEqualTo(200 - failed);
        cluster.restart(lost);
        assertThat(cluster.client(LIMIT)
                        .table("thin")
                        .multiSet(entries(200, "thin-"))
                        .await())
                .allMatch(WriteOutcome.Written.class::isInstance);
    }

    // ---- helpers -------------------------------------------------------------------------------------------------

    private static Shell.Result aitta(String... words) {
        return new Shell("").run(words(words));
    }

    private static String[] words(String... words) {
        var options = Stream.of("--endpoints", cluster.node(2).endpoint().toString(), "--timeout", "30s");
        return Stream.concat(options, Stream.of(words)).toArray(String[]::new);
    }

    private static Shell.Result done(Shell.Result result) {
        assertThat(result.status()).as(result.err()).isZero();
        return result;
    }

    private static List<Map.Entry<ByteString, ByteString>> entries(int count, String prefix) {
        var entries = new ArrayList<Map.Entry<ByteString, ByteString>>();
        for (int i = 0; i < count; i++) {
            entries.add(Map.entry(Load.bytes(prefix + i), Load.bytes("value of " + i)));
        }
        return entries;
    }

    private static ByteString random(int count) {
        var bytes = new byte[count];
        new Random(count).nextBytes(bytes);
        return ByteString.copyFrom(bytes);
    }
}
