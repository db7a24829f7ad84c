package io.aitta.redis.search.query;

import com.google.protobuf.ByteString;
import io.aitta.redis.commands.Arguments;
import io.aitta.redis.commands.Numbers;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.search.query.syntax.Decimals;
import java.util.List;

/** Reads the options of a command from left to right. Methods throw {@link RedisException} with Redis's texts. */
final class Options {

    /** Bounds the properties, keys and steps of a command, and with them the work for one row. */
    static final int MAX_LIST = 1024;

    private final Arguments call;
    private int position;

    Options(Arguments call, int first) {
        this.call = call;
        this.position = first;
    }

    boolean hasNext() {
        return position < call.size();
    }

    /** Consumes the next argument if it is this keyword. */
    boolean accept(String keyword) {
        boolean matches = hasNext() && call.word(position).equals(keyword);
        position += matches ? 1 : 0;
        return matches;
    }

    /** Consumes the name of the next option, and returns it in upper case. */
    String name() {
        return call.word(position++);
    }

    /** @param option names the option whose value is read, for the error */
    ByteString bytes(String option) {
        if (!hasNext()) {
            throw badArguments(option, "Expected an argument, but none provided");
        }
        return call.bytes(position++);
    }

    String text(String option) {
        return bytes(option).toStringUtf8();
    }

    long integer(String option, long min, long max) {
        long number = Numbers.read(bytes(option)).orElseThrow(() -> notConvertible(option));
        if (number < min || number > max) {
            throw badArguments(option, "Value is outside acceptable bounds");
        }
        return number;
    }

    /** A number of rows. Larger numbers than any index has documents are reduced, so that two can be added. */
    long rows(String option) {
        return Math.min(Integer.MAX_VALUE, integer(option, 0, Long.MAX_VALUE));
    }

    double number(String option) {
        double number = Decimals.parse(text(option));
        if (Double.isNaN(number)) {
            throw notConvertible(option);
        }
        return number;
    }

    /** Reads a count, and that many arguments. */
    List<ByteString> counted(String option) {
        int count = (int) integer(option, 0, Integer.MAX_VALUE);
        if (count > call.size() - position) {
            throw badArguments(option, "Expected an argument, but none provided");
        }
        position += count;
        return call.from(position - count).subList(0, count);
    }

    List<String> countedNames(String option) {
        var names = counted(option);
        if (names.size() > MAX_LIST) {
            throw RedisException.limit(option + " has more than " + MAX_LIST + " arguments");
        }
        return names.stream().map(ByteString::toStringUtf8).toList();
    }

    /** The error for the option that {@link #name} has just returned. */
    RedisException unknown() {
        return new RedisException(
                "Unknown argument `" + call.text(position - 1) + "` at position " + (position - 3) + " for <main>");
    }

    static RedisException badArguments(String option, String reason) {
        return new RedisException("Bad arguments for " + option + ": " + reason);
    }

    static RedisException unsupported(String option, String advice) {
        return new RedisException("ERR " + option + " is not supported by Aitta: " + advice);
    }

    private static RedisException notConvertible(String option) {
        return badArguments(option, "Could not convert argument to expected type");
    }
}
