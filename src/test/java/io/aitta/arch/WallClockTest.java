package io.aitta.arch;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.collect.Streams;
import io.aitta.node.Main;
import java.io.IOException;
import java.lang.classfile.ClassFile;
import java.lang.classfile.constantpool.MemberRefEntry;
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
            "java\\.util\\.(Date\\.<init>\\(\\)V|Calendar\\.getInstance\\(.*|GregorianCalendar\\.<init>\\(\\)V)",
            "java\\.security\\.cert\\.X509Certificate\\.checkValidity\\(\\)V",
            "java\\.(nio\\.file|io)\\.[\\w.]+\\.(getLastModifiedTime|lastModified\\w*|creationTime)\\(.*"));

    private static final Pattern ROW = Pattern.compile("(?m)^\\| (`[^|]*) \\|");
    private static final Pattern NAME = Pattern.compile("`(\\w+)`");

    @Test
    void onlyTheListedClassesReadTheWallClock() throws Exception {
        var readers = new TreeSet<String>();
        var classes = Path.of(
                Main.class.getProtectionDomain().getCodeSource().getLocation().toURI());
        try (var files = Files.walk(classes)) {
            for (Path file :
                    files.filter(file -> file.toString().endsWith(".class")).toList()) {
                if (readsWallClock(Files.readAllBytes(file))) {
                    readers.add(file.getFileName().toString().replaceAll("[$.].*", ""));
                }
            }
        }
        String page = Files.readString(Path.of("docs/internals/time.md"));
        var listed = ROW.matcher(page.substring(page.indexOf("## Who reads the wall clock")))
                .results()
                .flatMap(row -> NAME.matcher(row.group(1)).results())
                .map(name -> name.group(1))
                .toList();
        assertThat(readers).containsExactlyInAnyOrderElementsOf(listed);
    }

    @Test
    @SuppressWarnings("UnusedVariable") // Only the bytecode of the planted classes is read.
    void aCallAndAMethodReferenceAreBothFound() throws IOException {
        class Calls {
            final Instant now = Instant.now();
        }
        class Refers {
            final LongSupplier now = System::currentTimeMillis;
        }
        for (var planted : Set.of(Calls.class, Refers.class)) {
            try (var file = planted.getResourceAsStream("/" + planted.getName().replace('.', '/') + ".class")) {
                assertThat(readsWallClock(file.readAllBytes())).isTrue();
            }
        }
    }

    /** The constant pool has each method that a class calls or refers to. */
    private static boolean readsWallClock(byte[] classFile) {
        return Streams.stream(ClassFile.of().parse(classFile).constantPool())
                .anyMatch(entry -> entry instanceof MemberRefEntry member
                        && READS_WALL_CLOCK.matcher(nameOf(member)).matches());
    }

    private static String nameOf(MemberRefEntry member) {
        return member.owner().asInternalName().replace('/', '.') + "." + member.name() + member.type();
    }
}
