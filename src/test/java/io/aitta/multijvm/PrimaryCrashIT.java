package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Cores;
import io.aitta.LauncherOptions;
import io.aitta.Seeds;
import io.aitta.testkit.AittaExtension;
import io.aitta.tools.cli.node.HugePages;
import java.util.List;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/**
 * The one test with real processes in the fast tier. It uses the public test kit, default settings, and the launcher's JVM
 * options, with G1 and C2.
 */
@Tag("fast")
@Timeout(300)
class PrimaryCrashIT {
    /** The hash tag of keys whose history {@link MixClient} records. */
    private static final String CONTENDED = "{mix-0}";

    /** C1 and C2. The dozen compiler threads of 16 cores would starve the nodes on a machine that has fewer. */
    private static final String TWO_COMPILER_THREADS = "-XX:CICompilerCount=2";

    @RegisterExtension
    final AittaExtension aitta = AittaExtension.cluster(3)
            .jvmOptions(Stream.of(
                            LauncherOptions.NODE,
                            HugePages.option(),
                            List.of("-Xmx1g", Cores.JVM_OPTION, TWO_COMPILER_THREADS))
                    .flatMap(List::stream)
                    .toArray(String[]::new));

    @Test
    void theHistoryIsLinearizableAndNoAcknowledgedWriteIsLostWhenAPrimaryIsKilled() {
        try (var load = Load.on(aitta, "default", new Random(Seeds.first()))) {
            var primary = aitta.primaryOf("default", CONTENDED);
            primary.kill();
            load.awaitProgress();
            assertThat(aitta.primaryOf("default", CONTENDED)).isNotSameAs(primary);
            load.verify();
            System.out.println(load.summary());
        }
    }
}
