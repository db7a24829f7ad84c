package io.aitta.redis.commands.strings;

import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.Rejected;
import io.aitta.kv.types.StringValue;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.DataCommand.Action;
import io.aitta.redis.commands.Invocation;
import io.aitta.redis.commands.Numbers;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Replies;
import java.math.BigInteger;
import java.util.ArrayList;
import java.util.List;

/** BITFIELD and BITFIELD_RO: integers of any width at any bit offset of a string. */
final class BitFields implements Action {
    private enum Verb {
        GET,
        SET,
        INCRBY
    }

    private enum Overflow {
        WRAP,
        SAT,
        FAIL
    }

    private record Field(boolean isSigned, int width, long offset) {
        static Field at(Invocation call, int position) {
            boolean isSigned = call.text(position).startsWith("i");
            long width = isSigned || call.text(position).startsWith("u")
                    ? Numbers.read(call.bytes(position).substring(1)).orElse(0)
                    : 0;
            if (width < 1 || width > (isSigned ? 64 : 63)) {
                throw new RedisException(
                        "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.");
            }
            var offset = call.bytes(position + 1);
            boolean countsFields = call.text(position + 1).startsWith("#");
            return new Field(
                    isSigned,
                    (int) width,
                    countsFields
                            ? BitCommands.offset(offset.substring(1), (int) width)
                            : BitCommands.offset(offset, 1));
        }

        long read(StringValue string) {
            long bits = BitCommands.readBits(string, offset, width);
            return isSigned ? bits << (Long.SIZE - width) >> (Long.SIZE - width) : bits;
        }

        BigInteger saturate(BigInteger value) {
            var limit = BigInteger.ONE.shiftLeft(isSigned ? width - 1 : width);
            return value.min(limit.subtract(BigInteger.ONE)).max(isSigned ? limit.negate() : BigInteger.ZERO);
        }
    }

    private record Subcommand(Verb verb, Field field, long operand, Overflow overflow) {
        RedisReply apply(StringValue string) {
            long old = field.read(string);
            if (verb == Verb.GET) {
                return Replies.integer(old);
            }
            var exact = verb == Verb.SET && !field.isSigned()
                    ? new BigInteger(Long.toUnsignedString(operand))
                    : BigInteger.valueOf(operand).add(BigInteger.valueOf(verb == Verb.SET ? 0 : old));
            var saturated = field.saturate(exact);
            if (overflow == Overflow.FAIL && !saturated.equals(exact)) {
                return Replies.NIL;
            }
            BitCommands.writeBits(
                    string, field.offset(), field.width(), (overflow == Overflow.SAT ? saturated : exact).longValue());
            return Replies.integer(verb == Verb.SET ? old : field.read(string));
        }
    }

    private final Invocation call;
    private final List<Subcommand> subcommands = new ArrayList<>();

    /** The bit offset after the last bit that the command writes; 0 if it only reads. */
    private long writtenEnd;

    BitFields(Invocation call, boolean mayWrite) {
        this.call = call;
        var overflow = Overflow.WRAP;
        for (int i = 2; i < call.size(); ) {
            if (call.word(i).equals("OVERFLOW") && call.hasAfter(i)) {
                overflow = overflow(call.word(i + 1));
                i += 2;
                continue;
            }
            var verb = Verb.values()[call.choice(i, "GET", "SET", "INCRBY")];
            int next = i + (verb == Verb.GET ? 3 : 4);
            if (next > call.size()) {
                throw RedisException.syntax();
            }
            var field = Field.at(call, i + 1);
            subcommands.add(new Subcommand(verb, field, verb == Verb.GET ? 0 : call.integer(i + 3), overflow));
            writtenEnd = Math.max(writtenEnd, verb == Verb.GET ? 0 : field.offset() + field.width());
            i = next;
        }
        if (writtenEnd > 0 && !mayWrite) {
            throw new RedisException("ERR BITFIELD_RO only supports the GET subcommand");
        }
    }

    private static Overflow overflow(String word) {
        return switch (word) {
            case "WRAP", "SAT", "FAIL" -> Overflow.valueOf(word);
            default -> throw new RedisException("ERR Invalid OVERFLOW type specified");
        };
    }

    @Override
    public RedisReply run(KeySpace keys) throws Rejected {
        var string = BitCommands.open(call, keys, writtenEnd);
        var results = Replies.array();
        subcommands.forEach(subcommand -> results.addElements(subcommand.apply(string)));
        BitCommands.saveIfChanged(string);
        return results.build();
    }
}
