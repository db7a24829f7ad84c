package io.aitta.platform.config;

import static org.assertj.core.api.Assertions.assertThatNoException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class PlatformTest {
    @ParameterizedTest
    @CsvSource({"Linux, amd64", "Linux, aarch64", "Mac OS X, x86_64", "Mac OS X, aarch64"})
    void linuxAndMacOsAreSupported(String system, String processor) {
        assertThatNoException().isThrownBy(() -> Platform.requireSupported(system, processor));
    }

    @Test
    void anotherPlatformGetsOneSentence() {
        assertThatThrownBy(() -> Platform.requireSupported("Windows 11", "amd64"))
                .isInstanceOf(ResourceUnavailableException.class)
                .hasMessage("a node needs Linux or macOS on x86-64 or arm64, and this is Windows 11 on amd64: run it in"
                        + " WSL 2 or in a container");
        assertThatThrownBy(() -> Platform.requireSupported("Linux", "s390x")).hasMessageEndingWith("Linux on s390x");
    }
}
