package io.aitta.tools.cli.cluster;

import io.aitta.platform.security.TokenExpiries;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.text.Durations;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Optional;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** The option of the commands that create a token. */
final class ExpiryMixin {
    @Option(
            names = "--expires",
            paramLabel = "TIME",
            description = "When the new token expires: after a time such as 90d, or at one such as "
                    + "2030-01-31T12:00:00Z (default: never).")
    private @Nullable String expires;

    boolean isGiven() {
        return expires != null;
    }

    /** Empty if the token never expires. Call it once, because a duration counts from the call. */
    Optional<Instant> time(Supplier<Instant> clock) {
        if (expires == null) {
            return Optional.empty();
        }
        var now = clock.get();
        try {
            String absolute = Durations.parse(expires)
                    .map(life -> now.plus(life).truncatedTo(ChronoUnit.SECONDS).toString())
                    .orElse(expires);
            var time = Instant.ofEpochMilli(TokenExpiries.parse(absolute));
            if (time.isAfter(now)) {
                return Optional.of(time);
            }
        } catch (IllegalArgumentException malformed) {
            // The error below describes both forms.
        }
        throw CommandException.badInput(
                "--expires is a time in the future, such as 90d or 2030-01-31T12:00:00Z, not '" + expires + "'");
    }
}
