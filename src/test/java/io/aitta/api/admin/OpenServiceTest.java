package io.aitta.api.admin;

import static io.aitta.api.admin.Responses.done;
import static io.aitta.api.admin.Responses.soon;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.api.FakePartitions;
import io.aitta.api.OpenPages;
import io.aitta.common.NodeId;
import io.aitta.orchestrator.TestViews;
import io.aitta.platform.health.ClusterHealth.NodeState;
import io.aitta.proto.record.v1.OpenPage;
import io.aitta.proto.v1.EndSnapshotRequest;
import io.aitta.proto.v1.ListSnapshotsRequest;
import io.aitta.proto.v1.ListWatchesRequest;
import io.aitta.proto.v1.SnapshotInfo;
import io.aitta.proto.v1.WatchInfo;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** How the reports of three nodes become one page. */
class OpenServiceTest {
    private static final String ID = "0".repeat(16);

    private final FakeNodes nodes = new FakeNodes()
            .with("n001", NodeState.UP)
            .with("n002", NodeState.UP)
            .with("n003", NodeState.UP);
    private final TopologyMessageCache messages =
            new TopologyMessageCache(TestViews.of(PublicTopologyTest.cluster(3, Map.of("users", 4))), nodes);
    private final OpenService service =
            new OpenService(messages, new LiveStateCollector(nodes.agents, nodes), new FakePartitions());

    @AfterEach
    void close() throws Exception {
        messages.close();
    }

    private void report(String node, long sinceMillis, OpenPage.Entry.Builder entry) {
        nodes.report(
                new NodeId(node),
                report -> report.getOpenBuilder().addEntries(entry.setCursor(OpenPages.cursor(sinceMillis, ID))));
    }

    private void snapshot(String node, long sinceMillis) {
        report(
                node,
                sinceMillis,
                OpenPage.Entry.newBuilder()
                        .setSnapshot(SnapshotInfo.newBuilder().setSinceMillis(sinceMillis)));
    }

    private void watch(String node, long sinceMillis, int keyBytes) {
        var watch = WatchInfo.newBuilder().setKey(ByteString.copyFrom(new byte[keyBytes]));
        report(node, sinceMillis, OpenPage.Entry.newBuilder().setWatch(watch));
    }

    @Test
    void aSnapshotIsListedOnceAndANodeThatIgnoresTheQueryIsSilent() {
        snapshot("n001", 20);
        snapshot("n002", 20);
        snapshot("n002", 10);

        var page = done(service.listSnapshots(
                ListSnapshotsRequest.newBuilder().setTable("users").build(), soon()));
        assertThat(page.getSnapshotsList()).map(SnapshotInfo::getSinceMillis).containsExactly(10L, 20L);
        assertThat(page.getCursor()).isEmpty();
        assertThat(page.getSilentNodesList()).containsExactly("n003");
    }

    @Test
    void aPageOfWatchesEndsAtItsLimitOrWithLongKeys() {
        watch("n002", 1, 200_000);
        watch("n001", 2, 200_000);
        watch("n003", 3, 1);
        watch("n001", 4, 1);
        watch("n002", 5, 1);
        watch("n003", 6, 1);

        var pages = new ArrayList<List<String>>();
        var request = ListWatchesRequest.newBuilder().setTable("users").setLimit(3);
        do {
            var page = done(service.listWatches(request.build(), soon()));
            pages.add(page.getWatchesList().stream().map(WatchInfo::getNode).toList());
            request.setCursor(page.getCursor());
        } while (!request.getCursor().isEmpty());
        assertThat(pages).containsExactly(List.of("n002", "n001"), List.of("n003", "n001", "n002"), List.of("n003"));
    }

    @Test
    void aSnapshotThatIsNotFoundMayBeOnASilentNode() {
        nodes.health
                .keySet()
                .forEach(node -> nodes.report(node, report -> report.setOpen(OpenPage.getDefaultInstance())));
        nodes.silent.add(new NodeId("n002"));

        var request =
                EndSnapshotRequest.newBuilder().setTable("users").setId(ID).build();
        assertThatThrownBy(() -> done(service.endSnapshot(request, soon())))
                .hasMessageContaining("except perhaps on n002, which did not respond");
    }
}
