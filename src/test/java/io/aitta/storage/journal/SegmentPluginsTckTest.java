package io.aitta.storage.journal;

import static org.assertj.core.api.Assertions.assertThat;

import com.typesafe.config.Config;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Function;
import java.util.stream.Stream;
import org.apache.pekko.persistence.CapabilityFlag;
import org.apache.pekko.persistence.japi.journal.JavaJournalSpec;
import org.apache.pekko.persistence.japi.snapshot.JavaSnapshotStoreSpec;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.io.TempDir;
import org.scalatest.Args;
import org.scalatest.Suite;
import org.scalatest.events.Event;
import org.scalatest.events.TestFailed;
import org.scalatest.events.TestSucceeded;
import scala.Option;
import scala.collection.immutable.Set$;
import scala.jdk.javaapi.CollectionConverters;

/** Runs Pekko's compatibility kit for persistence plugins. It is written for ScalaTest, whose results JUnit reports. */
@Tag("slow")
class SegmentPluginsTckTest {
    @TempDir
    Path directory;

    @TestFactory
    Stream<DynamicTest> theJournalPassesPekkosTck() {
        return run(config -> new JavaJournalSpec(config) {
            @Override
            public CapabilityFlag supportsRejectingNonSerializableObjects() {
                return CapabilityFlag.on();
            }
        });
    }

    @TestFactory
    Stream<DynamicTest> theSnapshotStorePassesPekkosTck() {
        return run(JavaSnapshotStoreSpec::new);
    }

    private Stream<DynamicTest> run(Function<Config, Suite> specification) {
        var config = Rig.with(Map.of(
                "aitta.journal.dir", directory.toString(),
                "pekko.persistence.journal.plugin", "segment-journal",
                "pekko.persistence.snapshot-store.plugin", "segment-snapshot-store",
                "pekko.test.single-expect-default", "20s"));
        List<Event> events = new CopyOnWriteArrayList<>();
        try (var journal = Rig.open(config)) {
            var suite = specification.apply(journal.overrides().withFallback(config));
            var arguments = new Args(
                    events::add,
                    Args.apply$default$2(),
                    Args.apply$default$3(),
                    Args.apply$default$4(),
                    Option.empty(),
                    Args.apply$default$6(),
                    Set$.MODULE$.empty(),
                    false,
                    Option.empty(),
                    Option.empty());
            suite.run(Option.empty(), arguments).waitUntilCompleted();
            assertThat(suite.testNames().size()).isPositive();
            return CollectionConverters.asJava(suite.testNames()).stream()
                    .map(name -> DynamicTest.dynamicTest(name, () -> assertPassed(name, events)));
        }
    }

    private static void assertPassed(String test, List<Event> events) throws Throwable {
        for (var event : events) {
            if (event instanceof TestFailed failed && failed.testName().equals(test)) {
                throw failed.throwable().getOrElse(() -> new AssertionError(failed.message()));
            }
        }
        assertThat(events)
                .anyMatch(event -> event instanceof TestSucceeded passed
                        && passed.testName().equals(test));
    }
}
