package io.aitta.arch;

import static org.assertj.core.api.Assertions.assertThat;

import com.tngtech.archunit.core.domain.JavaAccess;
import com.tngtech.archunit.core.domain.JavaClass;
import com.tngtech.archunit.core.domain.JavaClasses;
import com.tngtech.archunit.core.importer.ClassFileImporter;
import io.aitta.node.Main;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.LongSupplier;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * A wall clock can start wrong and step, so it measures no duration, and a node takes every instant from its {@code NodeClock}.
 * The classes that read the wall clock all the same are those in the last table of docs/internals/time.md, which says why.
 */
@Tag("slow")
@Tag("simulation")
class WallClockTest {
    private static final Pattern READS_WALL_CLOCK = Pattern.compile(String.join(
            "|",
            "java\\.lang\\.System\\.currentTimeMillis\\(.*",
            "java\\.time\\.\\w+\\.(now|system\\w*|tick\\w+)\\(.*",
            "java\\.util\\.(Date\\.<init>\\(\\)|Calendar\\.getInstance\\(.*|GregorianCalendar\\.<init>\\(\\))",
            "java\\.security\\.cert\\.X509Certificate\\.checkValidity\\(\\)",
            "java\\.(nio\\.file|io)\\.[\\w.]+\\.(getLastModifiedTime|lastModified\\w*|creationTime)\\(.*"));

    private static final Pattern ROW = Pattern.compile("(?m)^\\| (`[^|]*) \\|");
    private static final Pattern NAME = Pattern.compile("`(\\w+)`");

    @Test
    void onlyTheListedClassesReadTheWallClock() throws IOException {
        var aitta = new ClassFileImporter()
                .withImportOption(location -> !location.contains("/io/aitta/proto/"))
                .importUrl(Main.class.getProtectionDomain().getCodeSource().getLocation());
        String page = Files.readString(Path.of("docs/internals/time.md"));
        var listed = ROW.matcher(page.substring(page.indexOf("## Who reads the wall clock")))
                .results()
                .flatMap(row -> NAME.matcher(row.group(1)).results())
                .map(name -> name.group(1))
                .toList();
        assertThat(readersIn(aitta)).containsExactlyInAnyOrderElementsOf(listed);
    }

    @Test
    @SuppressWarnings("UnusedVariable") // Only the bytecode of the planted classes is read.
    void aCallAndAMethodReferenceAreBothFound() {
        class Calls {
            final Instant now = Instant.now();
        }
        class Refers {
            final LongSupplier now = System::currentTimeMillis;
        }
        for (var planted : Set.of(Calls.class, Refers.class)) {
            assertThat(readersIn(new ClassFileImporter().importClasses(planted)))
                    .containsExactly("WallClockTest");
        }
    }

    /** The simple names of the top-level classes. */
    private static Set<String> readersIn(JavaClasses classes) {
        var readers = new TreeSet<String>();
        for (JavaClass each : classes) {
            if (each.getAccessesFromSelf().stream().anyMatch(WallClockTest::readsWallClock)) {
                readers.add(each.getName().replaceAll(".*\\.|\\$.*", ""));
            }
        }
        return readers;
    }

    private static boolean readsWallClock(JavaAccess<?> access) {
        return READS_WALL_CLOCK.matcher(access.getTarget().getFullName()).matches();
    }
}
