package io.aitta.common.round;

import io.aitta.Interleavings;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("slow")
@Tag("lincheck")
class RoundRaceTest {
    @Test
    void eachDeferredActionRunsOnceWhileAnotherThreadTakesOverTheRound() {
        new Interleavings() {
            @Override
            public void run() {
                var round = new Round(() -> false);
                var first = new AtomicInteger();
                var second = new AtomicInteger();
                inParallel(
                        () -> round.stopDeferring().ifPresent(Runnable::run),
                        () -> round.perform(() -> {
                            Round.atEnd(first::incrementAndGet);
                            Round.atEnd(second::incrementAndGet);
                        }));
                require(first.get() == 1 && second.get() == 1, "an action is lost or repeated");
            }
        }.check();
    }
}
