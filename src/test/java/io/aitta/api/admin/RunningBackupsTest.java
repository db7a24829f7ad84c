package io.aitta.api.admin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.proto.v1.AnnounceBackupRequest;
import io.aitta.topology.Topology;
import java.util.Map;
import org.junit.jupiter.api.Test;

class RunningBackupsTest {
    private static final Topology TOPOLOGY = PublicTopologyTest.cluster(3, Map.of("default", 1));

    private long now;
    private final RunningBackups backups = new RunningBackups(() -> now);

    private static AnnounceBackupRequest.Builder backup(String location) {
        return AnnounceBackupRequest.newBuilder().setLocation(location);
    }

    @Test
    void aSilentBackupIsForgottenAndMakesRoomForAnother() {
        for (int i = 0; i < 64; i++) {
            backups.announce(backup("/" + i).build(), TOPOLOGY);
        }
        assertThatThrownBy(() -> backups.announce(backup("/more").build(), TOPOLOGY))
                .hasMessageContaining("64 other");

        now += RunningBackups.MAX_SILENCE.toNanos();
        backups.announce(backup("/more").build(), TOPOLOGY);
        assertThat(backups.list()).hasSize(1);
    }

    @Test
    void theLatestAnnouncementOfAllNodesCounts() {
        backups.add(backup("/a").setStopping(true).build(), 1);
        backups.add(backup("/a").build(), 2);
        assertThat(backups.list().getFirst().getAnnouncement().getStopping()).isTrue();
    }

    @Test
    void aNodeVouchesForNoEpochThatItDoesNotKnow() {
        backups.announce(backup("/a").setShippedEpoch(1_000_000).build(), TOPOLOGY);
        assertThat(backups.list().getFirst().getAnnouncement().getShippedEpoch())
                .isEqualTo(TOPOLOGY.epoch().value());
    }
}
