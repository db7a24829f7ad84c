package io.aitta.redis.port.push;

import io.aitta.Interleavings;
import io.aitta.api.MemoryBudget;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("slow")
@Tag("lincheck")
class OutboxRaceTest {
    @Test
    void aMessageThatArrivesWhileTheConnectionPollsIsTakenOrWakesItAgain() {
        new Interleavings() {
            @Override
            public void run() {
                var wakeUps = new AtomicInteger();
                var outbox = new Outbox("client", new Invalidations(() -> true));
                outbox.open(new MemoryBudget(1 << 20).open("client", 0), wakeUps::incrementAndGet);
                outbox.push(to -> {}, 1);
                inParallel(() -> outbox.push(to -> {}, 1), () -> {
                    while (outbox.poll(false) != null) {}
                });
                require(wakeUps.get() == 2 || outbox.poll(false) == null, "a wake-up is lost");
            }
        }.check();
    }
}
