package io.aitta.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.SingleNodeFixture;
import io.aitta.api.Eventually;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.GetRequest;
import io.aitta.proto.v1.GetResponse;
import io.aitta.proto.v1.GetTopologyRequest;
import io.aitta.proto.v1.MultiGetRequest;
import io.aitta.proto.v1.Position;
import io.aitta.proto.v1.ReadConsistency;
import io.aitta.proto.v1.SetResponse;
import io.aitta.proto.v1.TableOptions;
import io.aitta.proto.v1.Topology;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Checks which consistency reads request, and which log positions they report as seen. */
@Timeout(30)
class ConsistencyTest extends SingleNodeFixture {
    private static final ByteString KEY = utf8("a");

    @RegisterExtension
    final GrpcProxy proxy = new GrpcProxy(aitta.endpoint());

    private final AittaClient client = proxy.connect();
    private final AittaTable table = client.table("default");
    private final AittaTable session = table.withConsistency(Consistency.SESSION);

    @AfterEach
    void close() {
        client.close();
    }

    @Test
    void readsSendTheConsistencyOfTheirTableView() {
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
    void aSessionReadSendsThePositionsThatItsClientHasSeen() {
        var first = write();
        session.get(KEY).await();
        assertThat(lastSeen()).containsExactly(first);
        var second = write();
        session.get(KEY).await();
        assertThat(lastSeen()).containsExactly(second).doesNotContain(first);
    }

    @Test
    void aLaggingReplicaDoesNotMoveTheSessionBackwards() {
        var first = write();
        var second = write();
        proxy.edit(
                GetResponse.class,
                response -> response.toBuilder()
                        .setHeader(response.getHeader().toBuilder().setPositions(0, first))
                        .build());
        session.get(KEY).await();
        session.get(KEY).await();
        assertThat(lastSeen()).containsExactly(second).doesNotContain(first);
    }

    /** Returns the log position of a new write. */
    private Position write() {
        table.set(KEY, utf8("1")).await();
        var responses = proxy.responses(SetResponse.class);
        return responses.get(responses.size() - 1).getHeader().getPositions(0);
    }

    @Test
    void aSessionReadOfManyKeysSendsOnlyThePositionsOfTheirPartitions() {
        createTable("t", 4);
        learnTopology();
        var t = client.table("t").withConsistency(Consistency.SESSION);
        var keys = List.of(utf8("{1}a"), utf8("{2}a"), utf8("{3}a"), utf8("{4}a"), utf8("{5}a"), utf8("{6}a"));
        keys.forEach(key -> t.set(key, utf8("1")).await());
        t.multiGet(keys.subList(0, 1)).await();
        assertThat(lastSeen()).hasSize(1);
        t.multiGet(keys).await();
        var partitions = new HashSet<Integer>();
        lastSeen().forEach(position -> partitions.add(position.getPartition()));
        assertThat(partitions).hasSameSizeAs(lastSeen()).hasSizeGreaterThan(1);
        assertThat(proxy.received(MultiGetRequest.class)).hasSize(2);
    }

    /** The client still knows the former table, in which the key was in another partition. */
    @Test
    void aSessionReadSendsThePositionOfAWriteToARecreatedTable() {
        createTable("t", 4);
        learnTopology();
        var former = client.admin().getTopology(GetTopologyRequest.getDefaultInstance());
        proxy.edit(Topology.class, current -> former);
        dropTable("t");
        createTable("t", 8);
        client.table("t").set(KEY, utf8("1")).await();
        client.table("t").withConsistency(Consistency.SESSION).get(KEY).await();
        assertThat(lastSeen()).hasSize(1);
    }

    @Test
    void strongAndEventualReadsSendNoPositions() {
        table.set(KEY, utf8("1")).await();
        table.withConsistency(Consistency.STRONG).get(KEY).await();
        assertThat(lastSeen()).isEmpty();
        table.withConsistency(Consistency.eventual()).get(KEY).await();
        assertThat(lastSeen()).isEmpty();
    }

    @Test
    void readsSendPositionsIfTheTableDefaultsToSessionConsistency() {
        client.admin()
                .createTable(CreateTableRequest.newBuilder()
                        .setName("t")
                        .setPartitions(4)
                        .setOptions(TableOptions.newBuilder()
                                .setDefaultReadConsistency(ReadConsistency.READ_CONSISTENCY_SESSION))
                        .build());
        learnTopology();
        var t = client.table("t");
        t.set(KEY, utf8("1")).await();
        t.get(KEY).await();
        assertThat(lastSeen()).hasSize(1);
        assertThat(lastGet().getConsistency()).isEqualTo(ReadConsistency.READ_CONSISTENCY_UNSPECIFIED);
    }

    private void learnTopology() {
        Eventually.holds(() -> {
            table.get(KEY).await();
            assertThat(lastGet().getHeader().getEpoch()).isEqualTo(epoch());
        });
    }

    private GetRequest lastGet() {
        var gets = proxy.received(GetRequest.class);
        return (GetRequest) gets.get(gets.size() - 1).request();
    }

    private List<Position> lastSeen() {
        return proxy.last().header().getSeenList();
    }

    private static ByteString utf8(String text) {
        return ByteString.copyFromUtf8(text);
    }
}
