package io.aitta.kv;

import io.aitta.Seeds;
import io.aitta.Tier;
import java.util.TreeMap;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Runs transactions across partitions in {@link TurnWorld}s, and checks that they are strictly serializable. */
@Tag("seeded")
@Tag("simulation")
class TurnSimulationTest {
    private static final int MAX_TO_FIND = Integer.getInteger("aitta.turns.search", 500);

    @Test
    void everyHistoryIsStrictlySerializable() {
        var counts = new TreeMap<String, Integer>();
        Seeds.each(Tier.seeds("aitta.turns.seeds", 10, 100, 5_000), seed -> new TurnWorld(
                        seed, TurnBug.NONE, Seeds.isRepeating())
                .run()
                .forEach((what, count) -> counts.merge(what, count, Integer::sum)));
        System.out.println("In all worlds: " + counts);
    }

    /** The simulation must find each planted fault. Otherwise it would prove nothing when it finds none. */
    @ParameterizedTest
    @EnumSource(mode = EnumSource.Mode.EXCLUDE, names = "NONE")
    @Tag("slow")
    void findsEveryPlantedBug(TurnBug planted) {
        Seeds.find(planted, seedThatFinds(planted), MAX_TO_FIND, seed -> new TurnWorld(seed, planted, false).run());
    }

    private static long seedThatFinds(TurnBug planted) {
        return switch (planted) {
            default -> 1;
        };
    }
}
