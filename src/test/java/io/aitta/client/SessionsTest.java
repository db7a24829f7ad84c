package io.aitta.client;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.client.AittaException.Refused;
import java.util.Map;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class SessionsTest {
    private static final Refused AHEAD =
            new Refused(Refused.Kind.PRECONDITION, "SESSION_AHEAD", "", null, Map.of(), null);

    private final AtomicLong clock = new AtomicLong(1_000_000);
    private final Sessions sessions = new Sessions(clock::get);

    @Test
    void aSessionThatIsAheadIsReplacedOnceTheClockIsCorrected() {
        var ticket = sessions.begin();
        assertThat(ticket.isOver(AHEAD)).as("a new one would be ahead too").isFalse();
        clock.set(5_000);
        assertThat(ticket.isOver(AHEAD)).isTrue();
        assertThat(ticket.renew()).isTrue();
        assertThat(ticket.stamp().getStartedMillis()).isEqualTo(5_000);
        assertThat(sessions.begin().stamp().getClientId())
                .isEqualTo(ticket.stamp().getClientId());
    }
}
