package io.aitta.tools.cli.text;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.Locale;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.LongRange;
import org.junit.jupiter.api.Test;

class DurationsTest {
    @Test
    void unitsAddUpAndDefaultToSeconds() {
        assertThat(Durations.parse("500ms")).contains(Duration.ofMillis(500));
        assertThat(Durations.parse("5")).contains(Duration.ofSeconds(5));
        assertThat(Durations.parse("1.5")).contains(Duration.ofMillis(1_500));
        assertThat(Durations.parse("1h30m")).contains(Duration.ofMinutes(90));
        assertThat(Durations.parse("7d")).contains(Duration.ofDays(7));
        assertThat(Durations.parse("0.5h")).contains(Duration.ofMinutes(30));
    }

    @Test
    void invalidTextParsesAsEmpty() {
        for (String text :
                new String[] {"", "x", "-1s", "1w", "1 s", "s", "1.2345s", "1e3", "999999999999d999999999999d"}) {
            assertThat(Durations.parse(text)).as(text).isEmpty();
        }
    }

    @Test
    void aDurationIsFormattedForHumans() {
        assertThat(Durations.format(Duration.ofMillis(567))).isEqualTo("567ms");
        assertThat(Durations.format(Duration.ofMillis(59_950))).isEqualTo("59.950s");
        assertThat(Durations.format(Duration.ofSeconds(3_600))).isEqualTo("1h");
        assertThat(Durations.format(Duration.ofMillis(93_784_567))).isEqualTo("1d2h3m4.567s");
        assertThat(Durations.format(Duration.ZERO)).isEqualTo("0s");
    }

    @Test
    void aDurationIsFormattedAlikeInEveryLocale() {
        Locale before = Locale.getDefault();
        Locale.setDefault(Locale.forLanguageTag("ar-EG"));
        try {
            assertThat(Durations.format(Duration.ofMillis(59_950))).isEqualTo("59.950s");
        } finally {
            Locale.setDefault(before);
        }
    }

    @Property
    void aFormattedDurationRoundTrips(@ForAll @LongRange(min = 0, max = 1_000_000_000_000_000L) long millis) {
        assertThat(Durations.parse(Durations.format(Duration.ofMillis(millis)))).contains(Duration.ofMillis(millis));
    }
}
