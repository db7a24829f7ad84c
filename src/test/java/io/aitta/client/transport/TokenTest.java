package io.aitta.client.transport;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import org.junit.jupiter.api.Test;

class TokenTest {
    private String inSource = "old";
    private long nowNanos;
    private final Token token = new Token(() -> inSource, Duration.ofNanos(100), () -> nowNanos);

    @Test
    void aTokenThatNeverWorkedIsNotRetried() {
        assertThat(token.renew()).isFalse();
    }

    @Test
    void aRevokedTokenIsRetriedForTheGracePeriodAndAgainOnceItIsReplaced() {
        token.accepted();
        assertThat(token.renew()).isTrue();
        inSource = "";
        nowNanos = 99;
        assertThat(token.renew()).isTrue();
        assertThat(token.value()).isEqualTo("old");
        nowNanos = 100;
        assertThat(token.renew()).isFalse();

        inSource = "new";
        assertThat(token.renew()).isTrue();
        assertThat(token.value()).isEqualTo("new");
    }
}
