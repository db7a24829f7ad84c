package io.aitta.redis.port;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.common.NodeId;
import io.aitta.redis.port.ScanCursors.Position;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

class ScanCursorsTest {
    private static final Position FAR = new Position(255, ByteString.copyFromUtf8("key"), 0);
    private static final Position RESTARTED = new Position(255, null, 1);

    private final Map<NodeId, ScanCursors> nodes = new HashMap<>();
    private final ScanCursors cursors = start("n1");

    @Test
    void aCursorFitsIntoAJavaScriptNumberAndWorksOnAnyNode() {
        // The last two names have the same hash.
        for (var issuer : List.of(cursors, start("n2"), start("an"), start("c0"))) {
            for (var position : List.of(FAR, new Position(3, null, 0), new Position(0, ByteString.EMPTY, 2))) {
                long cursor = issuer.keep("a", Position.START, position);
                assertThat(cursor).isStrictlyBetween(0L, 1L << 53);
                nodes.values()
                        .forEach(
                                node -> assertThat(node.find("a", cursor, true)).isCompletedWithValue(position));
            }
        }
        assertThat(find("a", 0)).isEqualTo(Position.START);
    }

    @Test
    void aLostCursorRestartsItsBucketALimitedNumberOfTimes() {
        var lost = start("n2");
        nodes.clear();
        var position = FAR;
        for (int restarts = 1; restarts <= 15; restarts++) {
            var found = find("a", lost.keep("a", Position.START, position));
            assertThat(found).isEqualTo(new Position(255, null, restarts));
            position = found.movedTo(255, FAR.after());
        }
        long last = lost.keep("a", Position.START, position);
        assertThatThrownBy(() -> find("a", last)).hasMessageContaining("invalid cursor");
    }

    @Test
    void aCursorOfOneTableDoesNotApplyToAnotherTable() {
        assertThat(find("b", cursors.keep("a", Position.START, FAR))).isEqualTo(RESTARTED);
    }

    @Test
    void longFieldNamesAreRememberedOnlyUpToATotalSize() {
        var large = new Position(255, ByteString.copyFrom(new byte[4 << 20]), 0);
        long first = cursors.keep("a", Position.START, large);
        long second = cursors.keep("a", Position.START, large);
        cursors.keep("a", Position.START, large);

        assertThat(cursors.use(first).after().size()).isZero();
        assertThat(cursors.use(second).after().size()).isEqualTo(4 << 20);
    }

    @Test
    void theNumberOfRememberedCursorsIsLimited() {
        long first = cursors.keep("a", Position.START, FAR);
        for (int i = 0; i < 10_000; i++) {
            cursors.keep("a", Position.START, FAR);
        }
        assertThat(find("a", first)).isEqualTo(RESTARTED);

        long second = cursors.keep("a", FAR, FAR);
        for (int i = 0; i < 10_000; i++) {
            cursors.keep("a", FAR, FAR);
        }
        assertThat(find("a", second)).isEqualTo(RESTARTED);
    }

    @Test
    void otherScansDoNotEvictThePositionOfASlowScan() {
        var other = start("n2");
        long slow = cursors.keep("a", RESTARTED, FAR);
        long fast = cursors.keep("b", Position.START, FAR);
        for (int page = 0; page < 25_000; page++) {
            cursors.keep("abandoned", Position.START, FAR);
            var from = (page % 2 == 0 ? cursors : other).find("b", fast, true).join();
            assertThat(from).isEqualTo(FAR);
            fast = cursors.keep("b", from, FAR);
        }
        assertThat(find("a", slow)).isEqualTo(FAR);
        assertThat(find("a", slow)).as("a retry").isEqualTo(FAR);
    }

    private Position find(String scope, long cursor) {
        return cursors.find(scope, cursor, true).join();
    }

    private ScanCursors start(String name) {
        return nodes.computeIfAbsent(
                new NodeId(name),
                self -> new ScanCursors(
                        self,
                        () -> List.copyOf(nodes.keySet()),
                        (node, cursor) -> CompletableFuture.completedFuture(
                                Optional.of(nodes.get(node).use(cursor)))));
    }
}
