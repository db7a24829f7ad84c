package io.aitta.tools.cli.keys;

import com.google.protobuf.ByteString;
import io.aitta.client.KeyRange;
import io.aitta.tools.cli.command.Values;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** The options for a range of keys. A key must match all options that are given. */
final class RangeMixin {
    @Option(names = "--prefix", paramLabel = "P", description = "Keys that begin with this.")
    private @Nullable String prefix;

    @Option(
            names = "--tag",
            paramLabel = "TAG",
            converter = TagConverter.class,
            description = "Keys with this hash tag, without its braces. This reads every key of the tag's partition.")
    private @Nullable String tag;

    @Option(names = "--from", paramLabel = "KEY", description = "The first key of the range, in the order of bytes.")
    private @Nullable String from;

    @Option(names = "--to", paramLabel = "KEY", description = "The first key after the range.")
    private @Nullable String to;

    boolean isGiven() {
        return prefix != null || tag != null || from != null || to != null;
    }

    KeyRange range() {
        KeyRange range = KeyRange.between(bytes(from), bytes(to));
        range = prefix == null ? range : range.withPrefix(bytes(prefix));
        return tag == null ? range : range.withTag(bytes(tag));
    }

    private static ByteString bytes(@Nullable String text) {
        return text == null ? ByteString.EMPTY : Values.utf8(text);
    }
}
