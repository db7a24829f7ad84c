package io.aitta.tools.cli.command;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayOutputStream;
import java.io.InputStream;
import java.io.PrintStream;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;

class IoStreamsTest {
    @Test
    @EnabledOnOs(OS.LINUX)
    void anOutputThatCannotBeRestrictedIsReportedOnStandardError() {
        var out = new ByteArrayOutputStream();
        var err = new ByteArrayOutputStream();
        var io = new IoStreams(
                InputStream.nullInputStream(),
                new PrintStream(out, true, UTF_8),
                new PrintStream(err, true, UTF_8),
                Map.of(),
                false);

        // Everybody may read this file, and not even root can change that.
        io.keepPrivate(Path.of("/proc/self/status"));

        assertThat(err.toString(UTF_8)).contains("chmod go=");
        assertThat(out.size()).isZero();
    }
}
