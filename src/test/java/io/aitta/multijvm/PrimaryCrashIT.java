package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.testkit.AittaExtension;
import java.util.Random;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** The one test with real processes in the fast tier. It uses the public test kit, and default settings. */
@Tag("fast")
@Timeout(300)
class PrimaryCrashIT {
    /** The hash tag of keys whose history {@link MixClient} records. */
    private static final String CONTENDED = "{mix-0}";

    @RegisterExtension
    final AittaExtension aitta = AittaExtension.cluster(3);

    @Test
    void theHistoryIsLinearizableAndNoAcknowledgedWriteIsLostWhenAPrimaryIsKilled() {
        try (var load = Load.on(aitta, "default", new Random())) {
            var primary = aitta.primaryOf("default", CONTENDED);
            primary.kill();
            load.awaitProgress();
            assertThat(aitta.primaryOf("default", CONTENDED)).isNotSameAs(primary);
            load.verify();
            System.out.println(load.summary());
        }
    }
}
