package io.aitta.api;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.platform.config.LimitSettings;
import org.junit.jupiter.api.Test;

class AdmissionControlTest {
    private final AdmissionControl admission =
            new AdmissionControl(new LimitSettings(0, 1_000, 10, 10_000, 800, 0, 1, 1, 100));

    @Test
    void longPipelinesLeaveCapacityForShortOnesAndThoseForSingleRequests() {
        assertThat(requestsAfterFilling(32)).isEqualTo(600);
        assertThat(requestsAfterFilling(31)).isEqualTo(700);
        assertThat(requestsAfterFilling(1)).isEqualTo(700);
        assertThat(requestsAfterFilling(0)).isEqualTo(800);
    }

    private int requestsAfterFilling(int inFlight) {
        for (int i = 0; i < 1_000; i++) {
            admission.tryEnter(inFlight);
        }
        return admission.requests();
    }
}
