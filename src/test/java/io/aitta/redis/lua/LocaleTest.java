package io.aitta.redis.lua;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.ChildJvm;
import io.aitta.Prerequisites;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Scripts in a JVM whose locale writes 0,5, sorts a before B, and knows the letter \344. */
@Tag("slow")
class LocaleTest {
    private static final String LOCALE = "de_DE.ISO-8859-1";

    @Test
    void scriptsUseTheCLocaleAndTheApplicationKeepsItsOwn(@TempDir Path dir) throws Exception {
        Prerequisites.require(Files.exists(Path.of("/usr/share/i18n/locales/de_DE")), "the package locales");
        run(new ProcessBuilder(
                "localedef",
                "-i",
                "de_DE",
                "-f",
                "ISO-8859-1",
                dir.resolve(LOCALE).toString()));
        var java = ChildJvm.of(LocaleTest.class);
        java.environment().put("LOCPATH", dir.toString());
        java.environment().put("LC_ALL", LOCALE);
        assertThat(run(java).lines()).containsSubsequence("0.5 1.5 [0.5,2] 1 false 228", "the decimal point is ,");
    }

    @Test
    void scriptsRunInALocaleWithOtherDigits() throws Exception {
        var java = ChildJvm.of(List.of("-Duser.language=ar", "-Duser.country=EG"), LocaleTest.class);
        assertThat(run(java).lines()).contains("0.5 1.5 [0.5,2] 1 false 228", "the JVM formats for ar_EG");
    }

    private static String run(ProcessBuilder command) throws Exception {
        var process = command.redirectErrorStream(true).start();
        String output = new String(process.getInputStream().readAllBytes());
        assertThat(process.waitFor()).as(output).isZero();
        return output;
    }

    public static void main(String[] arguments) {
        System.out.println(Primary.eval("return table.concat({0.5, '0.5' + 1, cjson.encode({0.5, 2}),"
                + " cjson.decode('[0.5]')[1] * 2, tostring('a' < 'B'), ('\\228'):upper():byte()}, ' ')"));
        System.out.println("the JVM formats for " + Locale.getDefault(Locale.Category.FORMAT));
        long conventions = Native.call(Native.libc("localeconv").orElseThrow(), 0, 0, 0, 0);
        System.out.println("the decimal point is " + (char) Native.getByte(Native.getLong(conventions)));
    }
}
