package io.aitta.testkit;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.client.AittaTable;
import io.aitta.proto.v1.DropTableRequest;
import io.aitta.proto.v1.ListTablesRequest;
import io.aitta.proto.v1.Table;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import redis.clients.jedis.Jedis;

/** The extension with a node in this JVM. {@code ForkedNodeIT} has the clusters. */
class AittaExtensionTest {
    @RegisterExtension
    static final AittaExtension aitta = AittaExtension.inProcess().shared();

    @RegisterExtension
    static final AittaExtension same = AittaExtension.inProcess().shared();

    private static final List<String> tablesOfTests = new CopyOnWriteArrayList<>();
    private static AittaTable tableOfTheClass;

    @BeforeAll
    static void createTableOfTheClass() {
        tableOfTheClass = aitta.createTable(1);
    }

    @AfterAll
    static void onlyTheTablesOfTestsAreGone() {
        var tables = aitta.client().admin().listTables(ListTablesRequest.getDefaultInstance());
        assertThat(tables.getTablesList())
                .extracting(Table::getName)
                .contains(tableOfTheClass.name())
                .noneMatch(tablesOfTests::contains);
    }

    @Test
    void theClientAndTheRedisAddressLeadToTheSameData() {
        var table = aitta.createTable(2);
        tablesOfTests.add(table.name());
        table.set("greeting", "hello").await();
        try (var redis = new Jedis(
                aitta.redisAddress().getHostString(), aitta.redisAddress().getPort(), 30_000)) {
            redis.sendCommand(() -> "SELECT".getBytes(), table.name());
            assertThat(redis.get("greeting")).isEqualTo("hello");
        }
    }

    @Test
    void theSentinelAddressLeadsToTheRedisAddress() {
        try (var sentinel = new Jedis(
                aitta.sentinelAddress().getHostString(), aitta.sentinelAddress().getPort(), 30_000)) {
            assertThat(sentinel.info("server")).contains("redis_mode:sentinel");
            assertThat(sentinel.sentinelGetMasterAddrByName("mymaster"))
                    .containsExactly(
                            aitta.redisAddress().getHostString(),
                            "" + aitta.redisAddress().getPort());
        }
    }

    @Test
    void aTestMayDropItsOwnTable() {
        String name = aitta.createTable(1).name();
        aitta.client()
                .admin()
                .dropTable(DropTableRequest.newBuilder().setName(name).build());
        assertThatThrownBy(() -> aitta.client().table(name).get("k").await()).hasMessageContaining(name);
    }

    @Test
    void misuseIsExplained() {
        assertThatThrownBy(aitta::nodes).hasMessageContaining("AittaExtension.cluster(n)");
        assertThatThrownBy(() -> AittaExtension.inProcess().client()).hasMessageContaining("@RegisterExtension");
        assertThatThrownBy(() -> AittaExtension.cluster(0)).hasMessageContaining("at least one node");
    }

    @Nested
    class InANestedClass {
        @RegisterExtension
        final AittaExtension own = AittaExtension.inProcess();

        @Test
        void onlySharedExtensionsShareTheirNode() {
            assertThat(same.endpoint()).isEqualTo(aitta.endpoint());
            assertThat(own.endpoint()).isNotEqualTo(aitta.endpoint());
        }
    }
}
