package io.aitta.raft;

import static io.aitta.raft.Bench.index;
import static io.aitta.raft.Bench.term;
import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.Test;

/** Compares the log, which keeps no state for each entry, with a plain list of its entries. */
class RaftLogTest {
    private static final byte[][] BATCHES = {new byte[1], new byte[3_000], new byte[90_000], new byte[300_000]};

    private final Random random = new Random(1);

    /** All entries, including those up to the base. The first has the index 1. */
    private final List<Entry> model = new ArrayList<>();

    private RaftLog log = new RaftLog();
    private int base;
    private int evictedTo;
    private long newestTerm = 1;

    @Test
    void termsAndCommandsSurviveTruncationTrimmingEvictionAndRestarts() {
        for (int step = 0; step < 3_000; step++) {
            int any = random.nextInt(base, model.size() + 1);
            switch (random.nextInt(20)) {
                case 0 -> overwriteAfter(any);
                case 1 -> trimTo(any);
                case 2, 3 -> evictTo(any);
                case 4 -> restartAndFillAfter(any);
                case 5 -> log.mergeOldSpans();
                default -> append();
            }
            compare();
        }
    }

    @Test
    void mergedSpansKeepTheSizesOfTheNewestEntriesAndTheTotal() {
        var large = new Command.Data(new byte[999_968]);
        var small = new Command.Data(new byte[968]);
        for (int i = 1; i <= 10_000; i++) {
            log.append(List.of(new Entry(index(i), term(1), i <= 9_000 ? large : small)));
        }
        log.mergeOldSpans();
        assertThat(log.bytesAfter(index(9_234))).isEqualTo(766_000);
        assertThat(log.bytesAfter(index(1_000))).isEqualTo(8_001_000_000L);
    }

    private void append() {
        var command = new Command.Data(BATCHES[random.nextInt(BATCHES.length)]);
        var entry = new Entry(index(model.size() + 1), term(newestTerm), command);
        model.add(entry);
        log.append(List.of(entry));
    }

    private void overwriteAfter(int kept) {
        model.subList(kept, model.size()).clear();
        evictedTo = Math.min(evictedTo, kept);
        newestTerm++;
        append();
    }

    private void trimTo(int newBase) {
        log.trimTo(index(newBase));
        base = newBase;
        evictedTo = Math.max(evictedTo, base);
    }

    private void evictTo(int last) {
        log.evict(index(last));
        evictedTo = Math.max(evictedTo, last);
    }

    private void restartAndFillAfter(int applied) {
        var restored = new RaftLog();
        restored.reset(log.base(), log.baseTerm(), Membership.NONE);
        restored.restore(log.runs(), Map.of());
        assertThat(restored.runs()).isEqualTo(log.runs());
        restored.fill(model.subList(applied, model.size()));
        log = restored;
        evictedTo = applied;
    }

    private void compare() {
        assertThat(log.lastIndex()).isEqualTo(index(model.size()));
        assertThat(log.evictedTo()).isEqualTo(index(evictedTo));
        for (var entry : model.subList(Math.max(0, base - 1), model.size())) {
            assertThat(log.termAt(entry.index())).isEqualTo(entry.term());
            assertThat(log.isResident(entry.index())).isEqualTo(entry.index().value() > evictedTo);
        }
        for (var entry : model.subList(evictedTo, model.size())) {
            assertThat(log.entry(entry.index())).isEqualTo(entry);
        }
    }
}
