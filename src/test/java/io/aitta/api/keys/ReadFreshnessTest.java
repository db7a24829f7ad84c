package io.aitta.api.keys;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.api.FakeTopology;
import io.aitta.api.RoutingTable;
import io.aitta.api.TableRoutes;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.proto.v1.Position;
import io.aitta.proto.v1.ReadConsistency;
import io.aitta.proto.v1.RequestHeader;
import io.aitta.proto.v1.TableOptions;
import org.junit.jupiter.api.Test;

class ReadFreshnessTest {
    private static final RequestHeader NOTHING_SEEN = RequestHeader.getDefaultInstance();

    private static TableRoutes table(ReadConsistency byDefault) {
        var options =
                TableOptions.newBuilder().setDefaultReadConsistency(byDefault).build();
        return new RoutingTable(FakeTopology.of(3, "t", 16, options)).table("t");
    }

    private static ReadLevel level(ReadConsistency consistency, long maxStalenessMillis, RequestHeader header) {
        return ReadFreshness.of(consistency, maxStalenessMillis, header, table(ReadConsistency.READ_CONSISTENCY_STRONG))
                .of(5);
    }

    @Test
    void aMergeOfRelease040KeepsItsTablePausedAndGetsNoAccess() {
        var topology = FakeTopology.of(3, "t", 16, TableOptions.getDefaultInstance()).toBuilder();
        topology.getTablesBuilderList().forEach(table -> table.getMergeBuilder().setId(7));
        var paused = new RoutingTable(topology.build()).table("t");
        var strong = ReadConsistency.READ_CONSISTENCY_STRONG;

        assertThatThrownBy(() -> ReadFreshness.of(strong, 0, NOTHING_SEEN, paused))
                .hasMessageContaining("unfinished 'aitta table merge'");
    }

    @Test
    void theTableProvidesTheDefaultsOfARequest() {
        var unsaid = ReadConsistency.READ_CONSISTENCY_UNSPECIFIED;
        assertThat(ReadFreshness.of(unsaid, 0, NOTHING_SEEN, table(ReadConsistency.READ_CONSISTENCY_STRONG))
                        .of(5))
                .isEqualTo(ReadLevel.STRONG);
        assertThat(ReadFreshness.of(unsaid, 0, NOTHING_SEEN, table(unsaid)).of(5))
                .isEqualTo(ReadLevel.STRONG);
        assertThat(ReadFreshness.of(unsaid, 7, NOTHING_SEEN, table(ReadConsistency.READ_CONSISTENCY_EVENTUAL))
                        .of(5))
                .isEqualTo(new ReadLevel.Eventual(7));
        assertThat(ReadFreshness.of(
                                ReadConsistency.READ_CONSISTENCY_STRONG,
                                0,
                                NOTHING_SEEN,
                                table(ReadConsistency.READ_CONSISTENCY_EVENTUAL))
                        .of(5))
                .isEqualTo(ReadLevel.STRONG);
    }

    @Test
    void aSessionReadRequiresTheNewestSeenPositionOfEachPartition() {
        var header = RequestHeader.newBuilder()
                .addSeen(position(5, 10, 1))
                .addSeen(position(5, 30, 1))
                .addSeen(position(5, 20, 1))
                .addSeen(position(6, 99, 1))
                .build();
        assertThat(level(ReadConsistency.READ_CONSISTENCY_SESSION, 0, header)).isEqualTo(new ReadLevel.Session(30));
    }

    @Test
    void aPartitionWithoutASeenPositionMayBeReadFromAnyReplica() {
        assertThat(level(ReadConsistency.READ_CONSISTENCY_SESSION, 0, NOTHING_SEEN))
                .isEqualTo(ReadLevel.EVENTUAL);
        var other = RequestHeader.newBuilder().addSeen(position(6, 99, 1)).build();
        assertThat(level(ReadConsistency.READ_CONSISTENCY_SESSION, 0, other)).isEqualTo(ReadLevel.EVENTUAL);
    }

    @Test
    void aPositionOfAnOlderTableWithTheSameNameIsIgnored() {
        var header = RequestHeader.newBuilder().addSeen(position(5, 10, 0)).build();
        assertThat(level(ReadConsistency.READ_CONSISTENCY_SESSION, 0, header)).isEqualTo(ReadLevel.EVENTUAL);
    }

    @Test
    void aPositionOfATableThatThisNodeDoesNotKnowYetForcesAStrongRead() {
        var header = RequestHeader.newBuilder().addSeen(position(5, 10, 4)).build();
        assertThat(level(ReadConsistency.READ_CONSISTENCY_SESSION, 0, header)).isEqualTo(ReadLevel.STRONG);
    }

    @Test
    void positionsMatterToSessionReadsOnly() {
        var header = RequestHeader.newBuilder().addSeen(position(5, 10, 1)).build();
        assertThat(level(ReadConsistency.READ_CONSISTENCY_STRONG, 0, header)).isEqualTo(ReadLevel.STRONG);
        assertThat(level(ReadConsistency.READ_CONSISTENCY_LEASE, 0, header)).isEqualTo(ReadLevel.LEASE);
        assertThat(level(ReadConsistency.READ_CONSISTENCY_EVENTUAL, 0, header)).isEqualTo(ReadLevel.EVENTUAL);
    }

    @Test
    void positionsAndStalenessLimitsAreUnsigned() {
        var header = RequestHeader.newBuilder().addSeen(position(5, -1, 1)).build();
        assertThat(level(ReadConsistency.READ_CONSISTENCY_SESSION, 0, header))
                .isEqualTo(new ReadLevel.Session(Long.MAX_VALUE));
        assertThat(level(ReadConsistency.READ_CONSISTENCY_EVENTUAL, -1, NOTHING_SEEN))
                .isEqualTo(new ReadLevel.Eventual(Long.MAX_VALUE));
    }

    private static Position position(int partition, long index, long tableEpoch) {
        return Position.newBuilder()
                .setPartition(partition)
                .setIndex(index)
                .setTableEpoch(tableEpoch)
                .build();
    }
}
