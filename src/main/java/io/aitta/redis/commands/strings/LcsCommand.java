package io.aitta.redis.commands.strings;

import com.google.protobuf.ByteString;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.types.Strings;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.DataCommand.Action;
import io.aitta.redis.commands.Invocation;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Replies;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Collections;
import java.util.List;

/** LCS: the longest common subsequence of two strings, by dynamic programming. */
final class LcsCommand implements Action {
    /** The limit for the product of the two strings' lengths, to which the running time is proportional. */
    private static final int MAX_CELLS = 16 << 20;

    /** Consecutive bytes of the subsequence, with their offsets in both strings. */
    private record Match(int inFirst, int inSecond, int length) {}

    private final Invocation call;
    private boolean wantsLength;
    private boolean wantsIndexes;
    private boolean withMatchLength;
    private long minMatchLength;

    LcsCommand(Invocation call) {
        this.call = call;
        for (int i = 3; i < call.size(); i++) {
            switch (call.word(i)) {
                case "LEN" -> wantsLength = true;
                case "IDX" -> wantsIndexes = true;
                case "WITHMATCHLEN" -> withMatchLength = true;
                default -> {
                    if (!call.word(i).equals("MINMATCHLEN") || !call.hasAfter(i)) {
                        throw RedisException.syntax();
                    }
                    minMatchLength = call.integer(++i);
                }
            }
        }
        if (wantsLength && wantsIndexes) {
            throw new RedisException("ERR If you want both the length and indexes, please just use IDX.");
        }
    }

    @Override
    public RedisReply run(KeySpace keys) {
        var first = string(keys, 1);
        var common = ByteString.EMPTY;
        var indexes = Replies.array();
        for (var match : matches(first, string(keys, 2), keys)) {
            common =
                    first.substring(match.inFirst, match.inFirst + match.length).concat(common);
            if (match.length >= minMatchLength) {
                var ranges = Replies.array()
                        .addElements(range(match.inFirst, match.length))
                        .addElements(range(match.inSecond, match.length));
                indexes.addElements(withMatchLength ? ranges.addElements(Replies.integer(match.length)) : ranges);
            }
        }
        var length = Replies.integer(common.size());
        if (wantsIndexes) {
            return Replies.map()
                    .addAllElements(List.of(Replies.bulk("matches"), indexes.build(), Replies.bulk("len"), length))
                    .build();
        }
        return wantsLength ? length : Replies.bulk(common);
    }

    private ByteString string(KeySpace keys, int position) {
        var string = Strings.getIfString(keys, call.bytes(position));
        if (string.isEmpty() && keys.get(call.bytes(position)).isPresent()) {
            throw new RedisException(ErrorReason.WRONG_TYPE, "ERR The specified keys must contain string values");
        }
        return string.orElse(ByteString.EMPTY);
    }

    private static RedisReply range(int start, int length) {
        return Replies.array(Replies.integer(start), Replies.integer(start + length - 1));
    }

    /**
     * Returns the runs of the longest common subsequence, from the last to the first, which is the order of Redis's
     * reply.
     */
    private static List<Match> matches(ByteString first, ByteString second, KeySpace keys) {
        long cells = (long) first.size() * second.size();
        if (cells > MAX_CELLS) {
            throw RedisException.tooLarge("product of the strings' lengths", MAX_CELLS);
        } else if (cells == 0) {
            // That limit does not bound the other string.
            return List.of();
        }
        // The copies of the strings, and the table with its row of lengths.
        keys.hold(first.size() + (1L + Integer.BYTES) * second.size() + cells / Byte.SIZE);
        byte[] a = first.toByteArray();
        byte[] b = second.toByteArray();
        var skipsFirst = directions(a, b);
        var matches = new ArrayList<Match>();
        for (int i = a.length - 1, j = b.length - 1; i >= 0 && j >= 0; ) {
            int end = i;
            while (i >= 0 && j >= 0 && a[i] == b[j]) {
                i--;
                j--;
            }
            if (i < end) {
                matches.add(new Match(i + 1, j + 1, end - i));
            } else if (skipsFirst.get(i * b.length + j)) {
                i--;
            } else {
                j--;
            }
        }
        return Collections.unmodifiableList(matches);
    }

    /**
     * Computes the table for backtracking. Bit {@code i * b.length + j} belongs to the prefixes that end at
     * {@code a[i]} and {@code b[j]}. It is set if dropping {@code a[i]} leaves a longer common subsequence than
     * dropping {@code b[j]}.
     */
    private static BitSet directions(byte[] a, byte[] b) {
        var skipsFirst = new BitSet(a.length * b.length);
        int[] lengths = new int[b.length + 1];
        for (int i = 0; i < a.length; i++) {
            int diagonal = 0;
            for (int j = 0; j < b.length; j++) {
                int above = lengths[j + 1];
                if (above > lengths[j]) {
                    skipsFirst.set(i * b.length + j);
                }
                lengths[j + 1] = a[i] == b[j] ? diagonal + 1 : Math.max(above, lengths[j]);
                diagonal = above;
            }
        }
        return skipsFirst;
    }
}
