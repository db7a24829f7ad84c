package io.aitta.partition.replica;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.Interleavings;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.LongAdder;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("slow")
@Tag("lincheck")
class ReplicaProgressRaceTest {
    private static final ReplicaStatus.Open PUBLISHED =
            new ReplicaStatus.Open(Statuses.primary(Statuses.N1, 1, 0), 0, false, false, 0);

    @Test
    void aWaitingRequestSeesTheLogsProgressOrIsWoken() {
        new Handshake().check();
    }

    @Test
    void theCheckerFindsThePlantedBugOfReadingTheStatusFirst() {
        var planted = new Handshake() {
            @Override
            boolean seesProgress(ReplicaProgress progress) {
                boolean sees = progress.raft() != null;
                progress.setRequestsWait(true);
                return sees;
            }
        };
        assertThatThrownBy(planted::check).hasMessageContaining("a wake-up is lost");
    }

    private static class Handshake extends Interleavings {
        boolean seesProgress(ReplicaProgress progress) {
            return progress.statusFor(true) != null;
        }

        @Override
        public void run() {
            var progress = new ReplicaProgress(null, null, null, new LongAdder());
            var hasSeen = new AtomicBoolean();
            var isWoken = new AtomicBoolean();
            inParallel(() -> hasSeen.set(seesProgress(progress)), () -> {
                progress.publish(PUBLISHED);
                isWoken.set(progress.requestsWait());
            });
            require(hasSeen.get() || isWoken.get(), "a wake-up is lost");
        }
    }
}
