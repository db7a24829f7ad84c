package io.aitta.api.redis;

import com.google.protobuf.ByteString;
import io.aitta.kv.redis.Glob;
import io.aitta.kv.redis.Numbers;
import io.aitta.kv.redis.RedisException;
import java.util.List;
import java.util.Optional;

/**
 * The options of SCAN and HSCAN.
 *
 * @param pattern empty to match all names
 * @param count a hint of how many to read; 0 if not given
 * @param type only keys of this type; empty for all types
 * @param namesOnly whether to leave out the values of fields
 */
record ScanOptions(Optional<Glob> pattern, long count, Optional<String> type, boolean namesOnly) {
    static ScanOptions read(Request request, int position, boolean ofHash) {
        Optional<Glob> pattern = Optional.empty();
        Optional<String> type = Optional.empty();
        long count = 0;
        boolean namesOnly = false;
        for (int i = position; i < request.size(); i++) {
            String option = request.word(i);
            if (option.equals("NOVALUES") && ofHash) {
                namesOnly = true;
                continue;
            }
            if (!request.hasAfter(i)) {
                throw RedisException.syntax();
            }
            i++;
            if (option.equals("MATCH")) {
                pattern = Optional.of(new Glob(request.raw(i))).filter(glob -> !glob.isAll());
            } else if (option.equals("COUNT")) {
                count = request.integer(i);
                if (count < 1) {
                    throw RedisException.syntax();
                }
            } else if (option.equals("TYPE") && !ofHash) {
                type = Optional.of(request.word(i));
            } else {
                throw RedisException.syntax();
            }
        }
        return new ScanOptions(pattern, count, type, namesOnly);
    }

    long count(long otherwise) {
        return count == 0 ? otherwise : count;
    }

    boolean matches(ByteString name) {
        return pattern.isEmpty() || pattern.get().matches(name.toByteArray());
    }

    static long cursor(Request request, int position) {
        return Numbers.read(request.bytes(position)).stream()
                .filter(cursor -> cursor >= 0)
                .findFirst()
                .orElseThrow(() -> new RedisException("ERR invalid cursor"));
    }

    static Reply reply(long next, List<ByteString> found) {
        return Reply.array(List.of(Reply.bulk(Long.toString(next)), Reply.bulks(found)));
    }
}
