package io.aitta.redis.commands.strings;

import static io.aitta.redis.commands.RedisException.require;
import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.Rejected;
import io.aitta.kv.types.Decimal;
import io.aitta.kv.types.Strings;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.DataCommand.Action;
import io.aitta.redis.commands.Invocation;
import io.aitta.redis.commands.Numbers;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Replies;
import java.math.BigDecimal;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;

/**
 * A call of INCREX, which adds to a number within bounds, and sets the key's expiry time. The reply has the resulting
 * value and the amount that was really added. If the sum is beyond a bound, nothing changes, unless SATURATE clamps the
 * sum to the bound.
 */
final class BoundedIncrement implements Action {
    private static final BigDecimal MIN_INTEGER = BigDecimal.valueOf(Long.MIN_VALUE);
    private static final BigDecimal MAX_INTEGER = BigDecimal.valueOf(Long.MAX_VALUE);

    private final Invocation call;

    /**
     * The positions of the given options, by name. Options that exclude each other share a name: "BY" for BYINT and
     * BYFLOAT, and "EXPIRY" for PERSIST, EX and the other times.
     */
    private final Map<String, Integer> options = new HashMap<>();

    private final boolean isDecimal;
    private final BigDecimal amount;

    /** Each bound is empty if the number is unbounded on that side, which is possible only with BYFLOAT. */
    private final Optional<BigDecimal> lowerBound;

    private final Optional<BigDecimal> upperBound;

    /** The new expiry time, in Unix milliseconds; 0 for PERSIST, or if the command has no expiry option. */
    private long expiresAtMillis;

    BoundedIncrement(Invocation call) {
        this.call = call;
        for (int i = 2; i < call.size(); ) {
            i += readOption(i);
        }
        isDecimal = is("BY", "BYFLOAT");
        require(!is("EXPIRY", "PERSIST") || !options.containsKey("ENX"), "syntax error");
        require(expiresAtMillis != 0 || !options.containsKey("ENX"), "ENX flag requires an expiration");
        require(!isDecimal || !isInfinite("BY"), "BYFLOAT increment cannot be Infinity");
        amount = number("BY", "Increment").orElse(BigDecimal.ONE);
        lowerBound = bound("LBOUND", MIN_INTEGER);
        upperBound = bound("UBOUND", MAX_INTEGER);
        require(
                lowerBound.isEmpty() || upperBound.isEmpty() || lowerBound.get().compareTo(upperBound.get()) <= 0,
                "LBOUND can't be greater than UBOUND");
    }

    /** Reads one option, and returns the number of arguments that it occupies, including its name. */
    private int readOption(int at) {
        String word = call.word(at);
        int width = word.equals("SATURATE") || word.equals("ENX") || word.equals("PERSIST") ? 1 : 2;
        String name = switch (word) {
            case "BYINT", "BYFLOAT" -> "BY";
            case "SATURATE", "ENX", "LBOUND", "UBOUND" -> word;
            case "PERSIST" -> "EXPIRY";
            default -> {
                expiresAtMillis = call.expiryOption(at);
                yield "EXPIRY";
            }
        };
        require(options.put(name, at) == null && at + width <= call.size(), "syntax error");
        return width;
    }

    private boolean is(String name, String word) {
        return options.containsKey(name) && call.word(options.get(name)).equals(word);
    }

    private boolean isInfinite(String name) {
        return options.containsKey(name) && Numbers.isInfinite(call.text(options.get(name) + 1));
    }

    /**
     * Reads LBOUND or UBOUND.
     *
     * @param integerLimit the default bound for integers. Its sign also tells which infinity means "unbounded"
     */
    private Optional<BigDecimal> bound(String name, BigDecimal integerLimit) {
        if (!isDecimal) {
            return number(name, name).or(() -> Optional.of(integerLimit));
        }
        boolean isOpen = isInfinite(name)
                && call.text(requireNonNull(options.get(name)) + 1).startsWith("-") == integerLimit.signum() < 0;
        return isOpen ? Optional.empty() : number(name, name);
    }

    /** The argument of an option; empty if the option is not given. */
    private Optional<BigDecimal> number(String name, String subject) {
        return Optional.ofNullable(options.get(name)).map(at -> parse(call.bytes(at + 1), subject));
    }

    private BigDecimal parse(ByteString text, String subject) {
        return isDecimal
                ? Decimal.parseFraction(text)
                        .orElseThrow(() -> new RedisException("ERR " + subject + " is not a valid float"))
                : BigDecimal.valueOf(Numbers.read(text)
                        .orElseThrow(
                                () -> new RedisException("ERR " + subject + " is not an integer or out of range")));
    }

    @Override
    public RedisReply run(KeySpace keys) throws Rejected {
        var key = call.bytes(1);
        var old = Strings.get(keys, key).map(text -> parse(text, "value")).orElse(BigDecimal.ZERO);
        var sum = old.add(amount);
        var raised = lowerBound.map(sum::max).orElse(sum);
        var next = upperBound.map(raised::min).orElse(raised);
        if (next.compareTo(sum) != 0 && !options.containsKey("SATURATE")) {
            return reply(old, BigDecimal.ZERO);
        }
        var added = next.subtract(old);
        require(isDecimal || added.toBigInteger().bitLength() < Long.SIZE, "applied increment would overflow");
        require(Decimal.rounded(next).isPresent(), "increment would produce NaN or Infinity");
        boolean keepsExpiry =
                !options.containsKey("EXPIRY") || options.containsKey("ENX") && keys.keptExpiry(key, 0) != 0;
        keys.put(
                key,
                ByteString.copyFromUtf8(Decimal.format(next)),
                keepsExpiry ? keys.keptExpiry(key, call.defaultTimeToLiveMillis()) : expiresAtMillis,
                isDecimal ? KeyspaceEvent.INCRBYFLOAT : KeyspaceEvent.INCRBY);
        return reply(next, added);
    }

    private RedisReply reply(BigDecimal value, BigDecimal added) {
        return Replies.array(reply(value), reply(added));
    }

    private RedisReply reply(BigDecimal number) {
        return isDecimal
                ? Replies.of(RedisReply.Kind.DOUBLE)
                        .setText(ByteString.copyFromUtf8(Decimal.format(number)))
                        .build()
                : Replies.integer(number.longValueExact());
    }
}
