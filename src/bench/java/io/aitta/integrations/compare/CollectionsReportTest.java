package io.aitta.integrations.compare;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.integrations.compare.CollectionsReport.Cost;
import io.aitta.integrations.compare.CollectionsReport.Measured;
import io.aitta.integrations.compare.CollectionsReport.Rejected;
import io.aitta.integrations.compare.CollectionsReport.Took;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class CollectionsReportTest {
    @Test
    void theRatioIsForTheLargestSizeAndShowsALoss() {
        assertThat(reportOfAitta(new Took(10), new Took(4_001)))
                .contains("| `DEL` of a sorted set | 10 / 4,000 | 20 / 1,000 | **0.25×** |");
    }

    @Test
    void aRejectedCommandHasItsErrorAndNoRatio() {
        assertThat(reportOfAitta(new Took(10), new Rejected(1_000_000, "ERR too slow")))
                .contains(
                        "| 10 / **error** | 20 / 1,000 | – |",
                        "- Aitta rejects `DEL` of a sorted set with 1,000,000 elements: `ERR too slow`");
    }

    private static String reportOfAitta(Cost... costs) {
        var redis = measured("Redis", new Took(20), new Took(1_000));
        return new CollectionsReport(measured("Aitta", costs), List.of(redis)).markdown();
    }

    private static Measured measured(String name, Cost... costs) {
        return new Measured(name, "defaults", Map.of(CollectionCommand.DELETE, List.of(costs)));
    }
}
