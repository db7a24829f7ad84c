package io.aitta.redis.commands;

import com.google.common.base.Ascii;
import com.google.protobuf.ByteString;
import io.aitta.common.OutsideText;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import org.jspecify.annotations.Nullable;

/**
 * The arguments of a Redis command. Position 0 is the command's name. Methods throw {@link RedisException} for an
 * invalid argument.
 */
public class Arguments {
    private final String name;
    private final List<ByteString> arguments;

    /** @param name the command's name, in lower case */
    public Arguments(String name, List<ByteString> arguments) {
        this.name = name;
        this.arguments = arguments;
    }

    public int size() {
        return arguments.size();
    }

    public ByteString bytes(int position) {
        return arguments.get(position);
    }

    public String text(int position) {
        return bytes(position).toStringUtf8();
    }

    /** Returns an argument in upper case, for matching option names. */
    public String word(int position) {
        return Ascii.toUpperCase(bytes(position).toString(StandardCharsets.ISO_8859_1));
    }

    /** Returns whether the option at {@code position} is followed by an argument. */
    public boolean hasAfter(int position) {
        return position + 1 < size();
    }

    public long integer(int position) {
        return Numbers.read(bytes(position))
                .orElseThrow(() -> new RedisException("ERR value is not an integer or out of range"));
    }

    /** Like {@link #integer(int)}, with another message after {@code ERR}. */
    public long integer(int position, String message) {
        return Numbers.read(bytes(position)).orElseThrow(() -> new RedisException("ERR " + message));
    }

    /**
     * Returns an option that needs a value, in upper case. Returns an empty string if the option is the last argument,
     * so that it matches no name.
     */
    public String option(int position) {
        return hasAfter(position) ? word(position) : "";
    }

    /**
     * Reads an integer with a lower bound.
     *
     * @param error the error reply if the argument is below {@code min}, or is not an integer
     */
    public long atLeast(int position, long min, String error) {
        long number = Numbers.read(bytes(position)).orElse(Long.MIN_VALUE);
        if (number < min) {
            throw new RedisException(error);
        }
        return number;
    }

    /** Reads a number of elements, which may be 0. */
    public long count(int position) {
        return atLeast(position, 0, "ERR value is out of range, must be positive");
    }

    /**
     * Reads an integer whose sign selects a mode, such as the count of LREM. Rejects {@link Long#MIN_VALUE}, which has
     * no absolute value.
     */
    public long negatable(int position) {
        long number = integer(position);
        if (number == Long.MIN_VALUE) {
            throw new RedisException(
                    "ERR value is out of range, value must between " + -Long.MAX_VALUE + " and " + Long.MAX_VALUE);
        }
        return number;
    }

    /**
     * Returns the index in {@code words} of the argument at a position, ignoring the argument's case. Any other
     * argument is a syntax error.
     */
    public int choice(int position, String... words) {
        int index = Arrays.asList(words).indexOf(word(position));
        if (index < 0) {
            throw RedisException.syntax();
        }
        return index;
    }

    /**
     * Returns whether an optional last argument, such as WITHSCORES, is given at a position. Any other argument at or
     * after that position is a syntax error.
     *
     * @param option null if the command has no such option
     */
    public boolean endsWithOption(int position, @Nullable String option) {
        requireAtMost(position + 1);
        boolean isGiven = position < size();
        if (isGiven && !word(position).equals(option)) {
            throw RedisException.syntax();
        }
        return isGiven;
    }

    /** @param arity as in Redis: the number of arguments, including the command's name. -N means at least N */
    public boolean hasArity(int arity) {
        return arity >= 0 ? size() == arity : size() >= -arity;
    }

    public void requireAtMost(int arguments) {
        if (size() > arguments) {
            throw RedisException.syntax();
        }
    }

    /** The arguments from {@code position} onwards. */
    public List<ByteString> from(int position) {
        return arguments.subList(position, size());
    }

    public RedisException wrongArity() {
        return RedisException.wrongArity(name);
    }

    public RedisException wrongSubcommandArity() {
        return RedisException.wrongArity(name + "|" + Ascii.toLowerCase(text(1)));
    }

    public RedisException unknownSubcommand() {
        return new RedisException("ERR unknown subcommand '" + OutsideText.name(text(1)) + "'. Try "
                + name.toUpperCase(Locale.ROOT) + " HELP.");
    }

    public RedisException invalidExpiry() {
        return new RedisException("ERR invalid expire time in '" + name + "' command");
    }
}
