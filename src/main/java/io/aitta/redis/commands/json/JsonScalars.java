package io.aitta.redis.commands.json;

import static io.aitta.redis.commands.DataCommand.Access.GROW;
import static io.aitta.redis.commands.json.JsonCall.define;

import com.google.protobuf.ByteString;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.Invocation;
import io.aitta.redis.commands.Keys;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Registry;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.commands.json.JsonCall.Body;
import io.aitta.redis.commands.json.JsonCall.Edit;
import io.aitta.redis.json.JsonValue;
import io.aitta.redis.json.JsonValue.Type;
import java.math.BigInteger;
import java.util.function.BinaryOperator;
import java.util.function.DoubleBinaryOperator;
import java.util.stream.Collectors;

/** The JSON commands that change numbers, strings and booleans. */
public final class JsonScalars {
    /** @param exact may throw {@link ArithmeticException} if the result is no integer of 64 bits */
    private record Arithmetic(KeyspaceEvent event, BinaryOperator<BigInteger> exact, DoubleBinaryOperator rounded) {
        /** Two integers give an integer, and any other operands give a double. */
        void apply(JsonValue number, JsonValue operand) {
            RedisException.require(operand.isNumeric(), "bad input number");
            if (number.type() == Type.INTEGER && operand.type() == Type.INTEGER) {
                try {
                    var result = exact.apply(new BigInteger(number.asString()), new BigInteger(operand.asString()));
                    // Only an operand beyond the signed range allows a result beyond that range.
                    if (number.isLong() && operand.isLong()) {
                        number.set(result.longValueExact());
                    } else {
                        number.set(result);
                    }
                } catch (ArithmeticException overflow) {
                    throw new RedisException("ERR numeric overflow");
                }
            } else {
                double result = rounded.applyAsDouble(number.asDouble(), operand.asDouble());
                RedisException.require(Double.isFinite(result), "result is not a number");
                number.set(result);
            }
        }
    }

    private JsonScalars() {}

    public static void register(Registry registry) {
        add(registry, new Arithmetic(KeyspaceEvent.JSON_NUMINCRBY, BigInteger::add, Double::sum));
        add(registry, new Arithmetic(KeyspaceEvent.JSON_NUMMULTBY, BigInteger::multiply, (a, b) -> a * b));
        add(registry, new Arithmetic(KeyspaceEvent.JSON_NUMPOWBY, JsonScalars::power, Math::pow));
        registry.add("json.toggle", 3, GROW, Keys.ONE, define(JsonScalars::toggle));
        registry.add("json.strappend", -3, GROW, Keys.ONE, define(JsonScalars::append));
    }

    private static void add(Registry registry, Arithmetic arithmetic) {
        registry.add(arithmetic.event.text(), 4, GROW, Keys.ONE, define(call -> calculate(call, arithmetic)));
    }

    private static BigInteger power(BigInteger base, BigInteger exponent) {
        if (exponent.intValueExact() > Long.SIZE && base.abs().compareTo(BigInteger.ONE) > 0) {
            throw new ArithmeticException("the power is too large");
        }
        return base.pow(exponent.intValueExact());
    }

    /** In RESP3 the reply is an array of numbers, for both forms of path. In RESP2 it is JSON text. */
    private static Body calculate(Invocation call, Arithmetic arithmetic) {
        var path = JsonCall.path(call, 2);
        var edit = new Edit(arithmetic.event, JsonValue::isNumeric, "does not contains a number");
        return json -> {
            var operand = json.value(3);
            var results = json.editAll(path, edit, path.isLegacy() && !call.isResp3(), match -> {
                arithmetic.apply(match.value(), operand);
                return call.isResp3()
                        ? JsonReplies.scalar(match.value())
                        : Replies.bulk(match.value().asString());
            });
            if (call.isResp3()) {
                return results;
            }
            return path.isLegacy() ? results.getElements(results.getElementsCount() - 1) : asText(results);
        };
    }

    private static RedisReply asText(RedisReply numbers) {
        return Replies.bulk(numbers.getElementsList().stream()
                .map(RedisReply::getText)
                .map(ByteString::toStringUtf8)
                .map(number -> number.isEmpty() ? "null" : number)
                .collect(Collectors.joining(",", "[", "]")));
    }

    private static Body toggle(Invocation call) {
        var path = JsonCall.path(call, 2);
        var edit = new Edit(KeyspaceEvent.JSON_TOGGLE, value -> value.type() == Type.BOOLEAN, "not a bool");
        return json -> json.edit(path, edit, match -> {
            var value = match.value();
            value.set(!value.isTrue());
            return path.isLegacy() ? Replies.bulk(value.asString()) : Replies.flag(value.isTrue());
        });
    }

    /** {@code JSON.STRAPPEND key [path] value}. */
    private static Body append(Invocation call) {
        JsonCall.requireAtMost(call, 4);
        var path = JsonCall.path(call, call.size() == 4 ? 2 : call.size());
        var edit = new Edit(KeyspaceEvent.JSON_STRAPPEND, value -> value.type() == Type.STRING, "not a string");
        return json -> {
            var suffix = json.value(call.size() - 1);
            return json.edit(path, edit, match -> {
                if (suffix.type() != Type.STRING) {
                    throw JsonCall.expected("string");
                }
                match.value().append(suffix);
                return JsonReads.lengthOf(match.value());
            });
        };
    }
}
