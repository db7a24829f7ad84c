package io.aitta.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.DropTableRequest;
import io.aitta.proto.v1.GetRequest;
import io.aitta.proto.v1.MultiGetRequest;
import io.aitta.proto.v1.Position;
import io.aitta.proto.v1.ReadConsistency;
import io.aitta.proto.v1.TableOptions;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Checks which consistency reads request, which replicas they ask, and which log positions they report as seen. */
@Timeout(30)
class ConsistencyTest {
    private static final ByteString KEY = utf8("a");

    private final FakeCluster cluster = new FakeCluster(3);
    private final AittaClient client =
            AittaClient.builder().endpoints(cluster.endpoints()).build();
    private final AittaTable table = client.table("default");
    private final AittaTable session = table.withConsistency(Consistency.SESSION);

    @AfterEach
    void close() {
        client.close();
        cluster.close();
    }

    @Test
    void readsAskForWhatTheirViewOfTheTableSays() {
        for (var consistency : List.of(
                Consistency.TABLE_DEFAULT,
                Consistency.STRONG,
                Consistency.SESSION,
                Consistency.eventual(),
                Consistency.eventual(Duration.ofMillis(300)))) {
            table.withConsistency(consistency).get(KEY).await();
            assertThat(lastGet().getConsistency()).isEqualTo(consistency.level());
            assertThat(lastGet().getMaxStalenessMillis()).isEqualTo(consistency.maxStalenessMillis());
        }
        assertThat(lastGet().getMaxStalenessMillis()).isEqualTo(300);
        assertThatThrownBy(() -> Consistency.eventual(Duration.ZERO)).isInstanceOf(IllegalArgumentException.class);
    }

    @Test
    void aSessionReadTellsWhatItsClientHasWrittenAndRead() {
        table.set(KEY, utf8("1")).await();
        session.get(KEY).await();
        assertThat(lastSeen()).extracting(Position::getIndex).containsExactly(1L);
        table.set(KEY, utf8("2")).await();
        session.get(KEY).await();
        assertThat(lastSeen()).extracting(Position::getIndex).containsExactly(2L);
    }

    @Test
    void aReplicaThatLagsDoesNotTakeTheSessionBack() {
        table.set(KEY, utf8("1")).await();
        table.set(KEY, utf8("2")).await();
        cluster.answerAsOf(1);
        session.get(KEY).await();
        session.get(KEY).await();
        assertThat(lastSeen()).extracting(Position::getIndex).containsExactly(2L);
    }

    @Test
    void aSessionReadOfManyKeysTellsOfTheirPartitionsAlone() {
        learnTopology();
        var keys = List.of(utf8("{1}a"), utf8("{2}a"), utf8("{3}a"), utf8("{4}a"), utf8("{5}a"), utf8("{6}a"));
        keys.forEach(key -> table.set(key, utf8("1")).await());
        session.multiGet(keys.subList(0, 1)).await();
        assertThat(lastSeen()).hasSize(1);
        session.multiGet(keys).await();
        var partitions = new HashSet<Integer>();
        lastSeen().forEach(position -> partitions.add(position.getPartition()));
        assertThat(partitions).hasSameSizeAs(lastSeen()).hasSizeGreaterThan(1);
        assertThat(cluster.received(MultiGetRequest.class)).hasSize(2);
    }

    /** The client still knows the former table, in which the key was in another partition. */
    @Test
    void aSessionReadTellsWhatItsClientHasWrittenToATableThatWasMadeAgain() {
        createTable("t", 4);
        learnTopology();
        client.admin().dropTable(DropTableRequest.newBuilder().setName("t").build());
        createTable("t", 8);
        client.table("t").set(KEY, utf8("1")).await();
        client.table("t").withConsistency(Consistency.SESSION).get(KEY).await();
        assertThat(lastSeen()).hasSize(1);
    }

    private void createTable(String name, int partitions) {
        client.admin()
                .createTable(CreateTableRequest.newBuilder()
                        .setName(name)
                        .setPartitions(partitions)
                        .build());
    }

    @Test
    void strongAndEventualReadsTellNothing() {
        table.set(KEY, utf8("1")).await();
        table.withConsistency(Consistency.STRONG).get(KEY).await();
        assertThat(lastSeen()).isEmpty();
        table.withConsistency(Consistency.eventual()).get(KEY).await();
        assertThat(lastSeen()).isEmpty();
    }

    @Test
    void aTableWhoseDefaultIsSessionIsReadSo() {
        client.admin()
                .createTable(CreateTableRequest.newBuilder()
                        .setName("t")
                        .setPartitions(4)
                        .setReplicas(3)
                        .setOptions(TableOptions.newBuilder()
                                .setDefaultReadConsistency(ReadConsistency.READ_CONSISTENCY_SESSION))
                        .build());
        var t = client.table("t");
        t.set(KEY, utf8("1")).await();
        t.get(KEY).await();
        assertThat(lastSeen()).hasSize(1);
        assertThat(lastGet().getConsistency()).isEqualTo(ReadConsistency.READ_CONSISTENCY_UNSPECIFIED);
    }

    @Test
    void strongReadsGoToThePrimaryAndOthersToAllReplicas() {
        learnTopology();
        assertThat(nodesAsked(table.withConsistency(Consistency.STRONG))).containsExactly(cluster.primaryOf("a"));
        eventually(
                () -> nodesAsked(table.withConsistency(Consistency.eventual())).size() > 1);
        eventually(() -> nodesAsked(table.withConsistency(Consistency.SESSION)).size() > 1);
    }

    @Test
    void readsOfAnyReplicaStayInTheClientsZone() {
        try (var near = AittaClient.builder()
                .endpoints(cluster.endpoints())
                .zone("zone1")
                .build()) {
            var eventual = near.table("default").withConsistency(Consistency.eventual());
            eventually(() -> {
                eventual.get(KEY).await();
                return cluster.received()
                                .get(cluster.received().size() - 1)
                                .header()
                                .getEpoch()
                        > 0;
            });
            assertThat(nodesAsked(eventual)).containsExactly(1);
        }
    }

    @Test
    void aReplicaThatIsGoneIsNotMissed() {
        learnTopology();
        cluster.kill(cluster.primaryOf("a"));
        var eventual = table.withConsistency(Consistency.eventual());
        for (int i = 0; i < 20; i++) {
            assertThat(eventual.get(KEY).await()).isEmpty();
        }
    }

    private Set<Integer> nodesAsked(AittaTable view) {
        int before = cluster.received().size();
        for (int i = 0; i < 40; i++) {
            view.get(KEY).await();
        }
        var nodes = new HashSet<Integer>();
        cluster.received().subList(before, cluster.received().size()).forEach(received -> nodes.add(received.node()));
        return nodes;
    }

    private void learnTopology() {
        eventually(() -> {
            table.get(KEY).await();
            return lastGet().getHeader().getEpoch() == cluster.epoch();
        });
    }

    private GetRequest lastGet() {
        var gets = cluster.received(GetRequest.class);
        return (GetRequest) gets.get(gets.size() - 1).request();
    }

    private List<Position> lastSeen() {
        return cluster.received().get(cluster.received().size() - 1).header().getSeenList();
    }

    private static void eventually(BooleanSupplier condition) {
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(10);
        while (!condition.getAsBoolean()) {
            assertThat(System.nanoTime()).as("waiting for a condition").isLessThan(deadline);
            Thread.onSpinWait();
        }
    }

    private static ByteString utf8(String text) {
        return ByteString.copyFromUtf8(text);
    }
}
