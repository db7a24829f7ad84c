package io.aitta.redis.commands.collections;

import io.aitta.redis.commands.Arguments;
import io.aitta.redis.commands.Keys;
import io.aitta.redis.commands.RedisException;
import java.util.List;

/**
 * The arguments of LMPOP, ZMPOP and their blocking forms.
 *
 * @param keys the positions of the keys among the arguments
 * @param fromEnd whether to pop the last elements (RIGHT or MAX) instead of the first
 */
record MultiPop(List<Integer> keys, boolean fromEnd, long count) {
    /**
     * @param position the position of the {@code numkeys} argument
     * @param firstWord the option that pops the first elements: LEFT or MIN
     * @param lastWord the option that pops the last elements: RIGHT or MAX
     */
    static MultiPop at(Arguments call, int position, String firstWord, String lastWord) {
        long keyCount = call.atLeast(position, 1, "ERR numkeys should be greater than 0");
        if (keyCount >= call.size() - position - 1) {
            throw RedisException.syntax();
        }
        int where = position + 1 + (int) keyCount;
        boolean fromEnd = call.choice(where, firstWord, lastWord) == 1;
        boolean hasCount = call.hasAfter(where + 1) && call.word(where + 1).equals("COUNT");
        long count = hasCount ? call.atLeast(where + 2, 1, "ERR count should be greater than 0") : 1;
        call.requireAtMost(where + (hasCount ? 3 : 1));
        return new MultiPop(Keys.counted(position).positions(call), fromEnd, count);
    }
}
