package io.aitta.client.transport;

import static org.assertj.core.api.Assertions.assertThat;

import io.grpc.Attributes;
import io.grpc.ClientStreamTracer;
import io.grpc.ClientStreamTracer.StreamInfo;
import io.grpc.Metadata;
import org.junit.jupiter.api.Test;

class SentTrackerTest {
    private final Transport.SentTracker sent = new Transport.SentTracker();

    @Test
    void aCallThatTheNodeDidNotProcessCountsAsSentOnlyWhenItIsSentAgain() {
        attempt(false).streamCreated(Attributes.EMPTY, new Metadata());
        assertThat(sent.get()).isTrue();

        var retry = attempt(true);
        assertThat(sent.get()).isFalse();

        retry.streamCreated(Attributes.EMPTY, new Metadata());
        assertThat(sent.get()).isTrue();
    }

    private ClientStreamTracer attempt(boolean isRetry) {
        var info = StreamInfo.newBuilder().setIsTransparentRetry(isRetry).build();
        return sent.newClientStreamTracer(info, new Metadata());
    }
}
