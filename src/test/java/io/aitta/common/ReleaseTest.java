package io.aitta.common;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;

class ReleaseTest {
    @Test
    void theReleaseNameIsTheVersionOfTheProject() throws IOException {
        assertThat(Files.readString(Path.of("pom.xml")).replaceAll("\\s", ""))
                .as("change Release.CURRENT together with pom.xml")
                .contains("<artifactId>aitta</artifactId><version>" + Release.CURRENT.name() + "</version>");
    }
}
