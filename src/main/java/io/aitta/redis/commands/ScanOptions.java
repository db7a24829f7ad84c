package io.aitta.redis.commands;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.RedisReply;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;

/**
 * The options of SCAN, HSCAN, SSCAN and ZSCAN.
 *
 * @param pattern the MATCH option; empty to match all names
 * @param count the COUNT option, a hint of how many keys or elements to examine; 0 if it is not given
 * @param type the TYPE option, which selects the keys of one type; empty for all types
 * @param namesOnly the NOVALUES option: whether to leave out the values of a hash's fields
 */
public record ScanOptions(Optional<Glob> pattern, long count, Optional<String> type, boolean namesOnly) {
    public static ScanOptions read(Arguments request, int position, boolean ofElements) {
        Optional<Glob> pattern = Optional.empty();
        Optional<String> type = Optional.empty();
        long count = 0;
        boolean namesOnly = false;
        for (int i = position; i < request.size(); i++) {
            String option = request.word(i);
            if (option.equals("NOVALUES") && ofElements) {
                namesOnly = true;
                continue;
            }
            if (!request.hasAfter(i)) {
                throw RedisException.syntax();
            }
            if (option.equals("MATCH")) {
                pattern =
                        Optional.of(new Glob(request.bytes(++i).toByteArray())).filter(glob -> !glob.isAll());
            } else if (option.equals("COUNT")) {
                count = request.integer(++i);
                if (count < 1) {
                    throw RedisException.syntax();
                }
            } else if (option.equals("TYPE") && !ofElements) {
                type = Optional.of(request.word(++i));
            } else {
                throw RedisException.syntax();
            }
        }
        return new ScanOptions(pattern, count, type, namesOnly);
    }

    public long count(long otherwise) {
        return count == 0 ? otherwise : count;
    }

    /** See {@link Glob#limitedMatcher}. */
    public Predicate<ByteString> limitedMatcher() {
        return pattern.orElse(Glob.ALL).limitedMatcher();
    }

    public static long cursor(Arguments request, int position) {
        return request.atLeast(position, 0, "ERR invalid cursor");
    }

    public static RedisReply reply(long next, List<ByteString> found) {
        return Replies.array(Replies.bulk(Long.toString(next)), Replies.bulks(found));
    }
}
