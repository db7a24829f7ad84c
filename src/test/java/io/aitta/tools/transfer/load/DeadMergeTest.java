package io.aitta.tools.transfer.load;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.Await;
import io.aitta.client.AittaTable;
import io.aitta.proto.v1.BeginLoadRequest;
import io.aitta.proto.v1.LoadMode;
import io.aitta.testkit.AittaExtension;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** The way of the heartbeats from the gRPC port to the orchestrator. The node is not shared, because it has a short timeout. */
@Tag("slow")
@Timeout(120)
class DeadMergeTest {
    @RegisterExtension
    static final AittaExtension aitta = AittaExtension.inProcess().set("aitta.orchestrator.merge-timeout", "6s");

    private final LoadTarget node = LoadTarget.of(aitta.client());

    @Test
    void theClusterCancelsASilentMergeButNotAnOlderOneThatSendsRequests() {
        var kept = aitta.createTable(2);
        var unpaused = aitta.createTable(2);
        var live = begin(kept);
        var silent = begin(unpaused);
        silent.merge();

        Await.until("the silent merge is cancelled", () -> {
            live.merge();
            return !node.describe(unpaused.name()).hasLoad();
        });

        live.finish(List.of());
        unpaused.set("key", "new").await();
        assertThatThrownBy(() -> silent.finish(List.of()))
                .hasMessageContainingAll("was cancelled", "Start the command again");
        assertThat(unpaused.get("key").await()).isPresent();
    }

    private TableLoader begin(AittaTable table) {
        var request = BeginLoadRequest.newBuilder()
                .setTable(table.name())
                .setMode(LoadMode.LOAD_MODE_MERGE)
                .setDescription("merge")
                .setSource("merge")
                .setReplacesEpoch(node.describe(table.name()).getTable().getCreatedEpoch());
        return TableLoader.begin(node, request.build(), new TableLoader.Listener() {}, () -> false);
    }
}
