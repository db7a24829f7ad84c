package io.aitta.client;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.client.AittaException.Unavailable;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

class SessionStartTest {
    private final SessionStart start = new SessionStart(0);
    private final List<String> events = new ArrayList<>();

    @Test
    void writesShareOneFetchAndKeepTheirOrder() {
        assertThat(enqueue("a", () -> {
                    assertThat(start.isKnown()).as("b is still waiting").isFalse();
                    enqueue("c", () -> {});
                }))
                .isTrue();
        assertThat(enqueue("b", () -> {})).isFalse();

        start.fetched(5_000L, null);

        assertThat(events).containsExactly("a sent", "b sent", "c sent");
        assertThat(start.isKnown()).isTrue();
        assertThat(start.millis()).isEqualTo(5_000);
    }

    @Test
    void afterAFailedFetchTheNextWriteFetchesAgain() {
        enqueue("a", () -> {});
        enqueue("b", () -> {});

        start.fetched(null, new Unavailable(ErrorReason.UNREACHABLE, "no node responds"));

        assertThat(events).containsExactly("a failed", "b failed");
        assertThat(enqueue("c", () -> {})).isTrue();
    }

    private boolean enqueue(String name, Runnable then) {
        var write = new CompletableFuture<Void>();
        boolean fetches = start.enqueue(write);
        write.whenComplete((unused, failure) -> {
            events.add(name + (failure == null ? " sent" : " failed"));
            then.run();
        });
        return fetches;
    }
}
