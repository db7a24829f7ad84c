package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.client.AittaClient;
import io.aitta.client.AittaTable;
import io.aitta.client.KeyRange;
import io.aitta.client.ScanOptions;
import io.aitta.proto.v1.DescribeTableRequest;
import io.aitta.proto.v1.SplitTableRequest;
import io.aitta.redis.port.RespClient;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.BiFunction;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Scans, counts and range deletes through all nodes, while their table splits. */
@Timeout(360)
class ScanIT {
    private static final Duration LIMIT = Duration.ofSeconds(60);
    private static final List<String> KEYS =
            IntStream.range(1000, 1400).mapToObj(i -> "k" + i).toList();

    @RegisterExtension
    final Stage stage = new Stage();

    private final List<RespClient> ports = new ArrayList<>();
    private AittaClient client;
    private AittaTable table;

    @BeforeEach
    void connect() {
        var cluster = stage.shared(Cluster.Plan.of(3));
        client = cluster.client(LIMIT);
        table = client.table(stage.ownTable());
        cluster.nodes().forEach(node -> ports.add(new RespClient(node.redisAddress())));
        Await.until(
                "all nodes know the table",
                LIMIT,
                () -> ports.stream()
                        .allMatch(port -> port.call("SELECT", table.name()).equals("OK")));
    }

    @AfterEach
    void disconnect() {
        ports.forEach(RespClient::close);
    }

    @Test
    void nothingIsMissedOrRepeatedWhileTheTableSplits() {
        set("");
        var begun = table.scanPage(KeyRange.all(), ScanOptions.DEFAULT.limit(10), ByteString.EMPTY)
                .await();
        client.admin()
                .splitTable(SplitTableRequest.newBuilder()
                        .setName(table.name())
                        .setPartitions(8)
                        .build());
        var describe = DescribeTableRequest.newBuilder().setName(table.name()).build();
        boolean wasSplit;
        do {
            wasSplit = client.admin().describeTable(describe).getPartitionsList().stream()
                            .filter(partition -> partition.getTerm() > 0)
                            .count()
                    == 8;
            // This reaches the slots of a child, but not the end of the snapshot, which would then be closed.
            var rest = table.scanPage(KeyRange.all(), ScanOptions.DEFAULT.limit(100), begun.cursor())
                    .await();
            assertThat(rest.entries()).as("from the snapshot before the splits").hasSize(100);
            set("gone");
            table.deleteRange(KeyRange.ofPrefix(Load.bytes("gone"))).await();
            assertThat(ports.get(0).call("DBSIZE")).isEqualTo((long) KEYS.size());
            assertThat(ports.get(1).call("RANDOMKEY")).isIn(KEYS);
            assertThat(keys(ScanOptions.DEFAULT.ordered())).isEqualTo(KEYS);
            assertThat(keys(ScanOptions.DEFAULT)).containsExactlyInAnyOrderElementsOf(KEYS);
            assertThat(throughAllNodes((port, cursor) -> port.call("SCAN", cursor, "COUNT", "40")))
                    .containsExactlyInAnyOrderElementsOf(KEYS);
        } while (!wasSplit);
    }

    @Test
    void theCursorOfAHashWorksThroughAnyNode() {
        // A hash of up to 512 fields is one page.
        var names = IntStream.range(1000, 1600).mapToObj(i -> "k" + i).toList();
        var fields = names.stream().flatMap(name -> Stream.of(name, "v".repeat(100)));
        ports.get(0).call(Stream.concat(Stream.of("HSET", "h"), fields).toArray(String[]::new));
        assertThat(throughAllNodes((port, cursor) -> port.call("HSCAN", "h", cursor, "NOVALUES")))
                .containsExactlyInAnyOrderElementsOf(names);
    }

    private void set(String prefix) {
        table.multiSet(KEYS.stream()
                        .map(key -> Map.entry(Load.bytes(prefix + key), ByteString.EMPTY))
                        .toList())
                .await();
    }

    private List<String> keys(ScanOptions options) {
        var keys = new ArrayList<String>();
        try (var scan = table.scan(KeyRange.all(), options.pageSize(70))) {
            scan.forEachRemaining(entry -> keys.add(entry.key().toStringUtf8()));
        }
        return keys;
    }

    private List<Object> throughAllNodes(BiFunction<RespClient, String, Object> command) {
        var found = new ArrayList<>();
        String cursor = "0";
        int calls = 0;
        do {
            Object reply = command.apply(ports.get(calls++ % ports.size()), cursor);
            assertThat(reply).isInstanceOf(List.class);
            cursor = (String) ((List<?>) reply).get(0);
            found.addAll((List<?>) ((List<?>) reply).get(1));
        } while (!cursor.equals("0"));
        assertThat(calls).isGreaterThan(ports.size());
        return found;
    }
}
