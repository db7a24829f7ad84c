package io.aitta.tools.cli.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.Await;
import io.aitta.SingleNodeFixture;
import io.aitta.proto.v1.CompareReplicasRequest;
import io.aitta.proto.v1.TableOptions;
import io.aitta.tools.cli.Shell;
import java.nio.file.Path;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(60)
class OrderedIndexCommandsTest extends SingleNodeFixture {
    private final Shell shell = new Shell(endpoints());

    @BeforeEach
    void fill() {
        succeeds("table create t --single-partition --ordered-index");
        for (String key : new String[] {"c", "a", "d", "b"}) {
            aitta.client().table("t").set(key, "v").await();
        }
    }

    @Test
    void theTableCanStillBeShardedAndItsFirstSplitDropsTheIndex() {
        assertThat(succeeds("table describe t")).contains("t has an ordered index");
        succeeds("table alter t --sharded --yes");
        assertThat(succeeds("-t t scan --from b --ordered --keys-only")).isEqualTo("b\nc\nd\n");

        splitTable("t", 2);
        assertThat(succeeds("table describe t")).doesNotContain("ordered index");
        assertThat(succeeds("-t t scan --from b --ordered --keys-only")).isEqualTo("b\nc\nd\n");
    }

    @Test
    void theReplicaStoresSmallStringsTwice() {
        aitta.client().table("t").set("e", "v".repeat(10_000)).await();
        var request = CompareReplicasRequest.newBuilder().setTable("t");
        Await.until("the replica has two copies", () -> {
            var response = aitta.client().admin().compareReplicas(request.build());
            request.setComparison(response.getComparison());
            return response.getReplicasList().stream().anyMatch(replica -> replica.getBytes() > 20_000);
        });
    }

    @Test
    void aRestoredTableKeepsItsOrderedIndex(@TempDir Path backups) {
        succeeds("-t t backup create " + backups);
        dropTable("t");
        succeeds("restore " + backups);
        assertThat(succeeds("table describe t")).contains("t has an ordered index");
        assertThat(succeeds("-t t scan --ordered --keys-only")).isEqualTo("a\nb\nc\nd\n");
    }

    @Test
    void onlyNewSinglePartitionTablesCanHaveAnOrderedIndex() {
        assertThat(shell.runLine("table create u --ordered-index").err())
                .contains("needs a table of one partition that splits only on command");
        assertThatThrownBy(() -> alterTable("t", TableOptions.newBuilder().setOrderedIndex(false)))
                .hasMessageContaining("fixed when a table is created");
    }

    private String succeeds(String line) {
        var result = shell.runLine(line);
        assertThat(result.status()).as(result.err()).isZero();
        return result.out();
    }
}
