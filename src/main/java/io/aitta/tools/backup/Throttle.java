package io.aitta.tools.backup;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/** Passes on a few warnings a minute, because an outage would repeat them in each pass and for each partition. */
public final class Throttle implements Consumer<String> {
    private static final int PER_MINUTE = 5;

    private final Consumer<String> warnings;

    @GuardedBy("this")
    private final Set<String> recent = new HashSet<>();

    @GuardedBy("this")
    private long minuteStartNanos = System.nanoTime();

    public Throttle(Consumer<String> warnings) {
        this.warnings = warnings;
    }

    @Override
    public synchronized void accept(String sentence) {
        if (System.nanoTime() - minuteStartNanos >= TimeUnit.MINUTES.toNanos(1)) {
            minuteStartNanos = System.nanoTime();
            recent.clear();
        }
        if (recent.size() < PER_MINUTE && recent.add(sentence)) {
            warnings.accept(sentence);
        }
    }
}
