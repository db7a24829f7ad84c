package io.aitta.redis.search.query.rows;

import static java.time.temporal.ChronoField.AMPM_OF_DAY;
import static java.time.temporal.ChronoField.CLOCK_HOUR_OF_AMPM;
import static java.time.temporal.ChronoField.DAY_OF_MONTH;
import static java.time.temporal.ChronoField.DAY_OF_WEEK;
import static java.time.temporal.ChronoField.DAY_OF_YEAR;
import static java.time.temporal.ChronoField.HOUR_OF_DAY;
import static java.time.temporal.ChronoField.INSTANT_SECONDS;
import static java.time.temporal.ChronoField.MINUTE_OF_HOUR;
import static java.time.temporal.ChronoField.MONTH_OF_YEAR;
import static java.time.temporal.ChronoField.SECOND_OF_MINUTE;
import static java.time.temporal.ChronoField.YEAR;

import com.google.protobuf.ByteString;
import io.aitta.redis.commands.RedisException;
import java.nio.charset.StandardCharsets;
import java.text.ParsePosition;
import java.time.DateTimeException;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.time.format.DateTimeFormatterBuilder;
import java.time.format.SignStyle;
import java.time.format.TextStyle;
import java.time.temporal.ChronoField;
import java.time.temporal.TemporalAccessor;
import java.util.Locale;
import java.util.Optional;

/** Prints and parses Unix times in UTC, with the patterns of C's {@code strftime}. Strings have a character for each byte. */
final class Times {

    private static final int MAX_PATTERN_BYTES = 256;

    /** About 30 million years, which the JDK's dates can hold. */
    private static final double MAX_SECONDS = 1e15;

    private Times() {}

    static Optional<LocalDateTime> of(double seconds) {
        return Math.abs(seconds) <= MAX_SECONDS
                ? Optional.of(LocalDateTime.ofEpochSecond((long) seconds, 0, ZoneOffset.UTC))
                : Optional.empty();
    }

    static Value format(double seconds, String pattern) {
        var formatter = formatter(pattern, false);
        return of(seconds)
                .map(time -> formatter.format(time.atOffset(ZoneOffset.UTC)))
                .filter(text -> !text.isEmpty())
                .map(text -> Value.of(ByteString.copyFrom(text, StandardCharsets.ISO_8859_1)))
                .orElse(Value.Null.INSTANCE);
    }

    /** Returns null if the text does not begin as the pattern says. As in C, the defaults are day 0 of January 1900. */
    static Value parse(String text, String pattern) {
        var fields = formatter(pattern, true).parseUnresolved(text, new ParsePosition(0));
        if (fields == null) {
            return Value.Null.INSTANCE;
        }
        if (fields.isSupported(INSTANT_SECONDS)) {
            return Value.of((double) fields.getLong(INSTANT_SECONDS));
        }
        try {
            int halfDayHour = field(fields, CLOCK_HOUR_OF_AMPM, 0) % 12 + 12 * field(fields, AMPM_OF_DAY, 0);
            var time = LocalDate.of(field(fields, YEAR, 1900), field(fields, MONTH_OF_YEAR, 1), 1)
                    .plusDays(field(fields, DAY_OF_MONTH, field(fields, DAY_OF_YEAR, 0)) - 1L)
                    .atTime(
                            field(fields, HOUR_OF_DAY, halfDayHour),
                            field(fields, MINUTE_OF_HOUR, 0),
                            field(fields, SECOND_OF_MINUTE, 0));
            return Value.of((double) time.toEpochSecond(ZoneOffset.UTC));
        } catch (DateTimeException outOfRange) {
            return Value.Null.INSTANCE;
        }
    }

    private static int field(TemporalAccessor fields, ChronoField field, int otherwise) {
        return fields.isSupported(field) ? field.checkValidIntValue(fields.getLong(field)) : otherwise;
    }

    private static DateTimeFormatter formatter(String pattern, boolean parses) {
        if (pattern.length() > MAX_PATTERN_BYTES) {
            throw RedisException.tooLarge("the pattern of a time", MAX_PATTERN_BYTES);
        }
        var builder = new DateTimeFormatterBuilder().parseCaseInsensitive();
        append(builder, pattern, parses);
        return builder.toFormatter(Locale.US);
    }

    private static DateTimeFormatterBuilder append(DateTimeFormatterBuilder builder, String pattern, boolean parses) {
        for (int i = 0; i < pattern.length(); i++) {
            if (pattern.charAt(i) == '%' && i + 1 < pattern.length()) {
                appendField(builder, pattern.charAt(++i), parses);
            } else {
                builder.appendLiteral(pattern.charAt(i));
            }
        }
        return builder;
    }

    private static void appendField(DateTimeFormatterBuilder builder, char letter, boolean parses) {
        switch (letter) {
            case 'Y' -> builder.appendValue(YEAR, 1, parses ? 4 : 10, SignStyle.NORMAL);
            case 'y' -> builder.appendValueReduced(YEAR, 2, 2, 1969);
            case 'm' -> digits(builder, MONTH_OF_YEAR, 2, parses);
            case 'd' -> digits(builder, DAY_OF_MONTH, 2, parses);
            case 'e' -> (parses ? builder : builder.padNext(2)).appendValue(DAY_OF_MONTH);
            case 'j' -> digits(builder, DAY_OF_YEAR, 3, parses);
            case 'H' -> digits(builder, HOUR_OF_DAY, 2, parses);
            case 'I' -> digits(builder, CLOCK_HOUR_OF_AMPM, 2, parses);
            case 'M' -> digits(builder, MINUTE_OF_HOUR, 2, parses);
            case 'S' -> digits(builder, SECOND_OF_MINUTE, 2, parses);
            case 'u' -> digits(builder, DAY_OF_WEEK, 1, parses);
            case 's' -> builder.appendValue(INSTANT_SECONDS);
            case 'p' -> builder.appendText(AMPM_OF_DAY, TextStyle.SHORT);
            case 'a' -> builder.appendText(DAY_OF_WEEK, TextStyle.SHORT);
            case 'A' -> builder.appendText(DAY_OF_WEEK, TextStyle.FULL);
            case 'b', 'h' -> builder.appendText(MONTH_OF_YEAR, TextStyle.SHORT);
            case 'B' -> builder.appendText(MONTH_OF_YEAR, TextStyle.FULL);
            case 'z' -> builder.appendOffset("+HHMM", "+0000");
            case 'Z' -> builder.appendLiteral("GMT");
            case 'F' -> append(builder, "%Y-%m-%d", parses);
            case 'D' -> append(builder, "%m/%d/%y", parses);
            case 'T' -> append(builder, "%H:%M:%S", parses);
            case 'R' -> append(builder, "%H:%M", parses);
            case '%' -> builder.appendLiteral('%');
            default ->
                throw new RedisException("ERR %" + letter + " in the pattern of a time is not supported by Aitta:"
                        + " use one of %aAbBdDeFhHIjmMpRsSTuyYzZ");
        }
    }

    /** C parses a number without its leading zeros, too. */
    private static void digits(DateTimeFormatterBuilder builder, ChronoField field, int width, boolean parses) {
        builder.appendValue(field, parses ? 1 : width, width, SignStyle.NOT_NEGATIVE);
    }
}
