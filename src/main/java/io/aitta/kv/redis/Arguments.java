package io.aitta.kv.redis;

import com.google.protobuf.ByteString;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Locale;

/** The arguments of a Redis command, of which the first is its name. Methods throw {@link RedisException}. */
public class Arguments {
    private final String name;
    private final List<ByteString> arguments;

    /** @param name of the command, in lower case */
    protected Arguments(String name, List<ByteString> arguments) {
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
        return bytes(position).toString(StandardCharsets.ISO_8859_1).toUpperCase(Locale.ROOT);
    }

    /** Returns whether the option at {@code position} is followed by an argument. */
    public boolean hasAfter(int position) {
        return position + 1 < size();
    }

    public long integer(int position) {
        return Numbers.read(bytes(position))
                .orElseThrow(() -> new RedisException("ERR value is not an integer or out of range"));
    }

    /** The arguments from {@code position} onwards. */
    public List<ByteString> from(int position) {
        return arguments.subList(position, size());
    }

    public RedisException wrongArity() {
        return RedisException.wrongArity(name);
    }

    public RedisException wrongSubcommandArity() {
        return RedisException.wrongArity(name + "|" + text(1).toLowerCase(Locale.ROOT));
    }

    public RedisException unknownSubcommand() {
        return new RedisException(
                "ERR unknown subcommand '" + text(1) + "'. Try " + name.toUpperCase(Locale.ROOT) + " HELP.");
    }

    RedisException invalidExpiry() {
        return new RedisException("ERR invalid expire time in '" + name + "' command");
    }
}
