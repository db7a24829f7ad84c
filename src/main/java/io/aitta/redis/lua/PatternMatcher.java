package io.aitta.redis.lua;

import java.util.HexFormat;

/**
 * Matches Lua's patterns (Reference Manual, 5.4.1). Lua's own matcher can take exponential time without being
 * interruptible, and can overflow the native stack.
 */
final class PatternMatcher {
    static final int NO_MATCH = -1;

    private static final int MAX_DEPTH = 200;
    private static final int MAX_CAPTURES = 32;

    // Special values in ends[]: OPEN for a capture that is not closed yet, POSITION for a position capture "()".
    private static final int OPEN = -1;
    private static final int POSITION = -2;

    private final LuaStack stack;
    private final NativeString text;

    /** As in Lua 5.1, the pattern ends at its first zero byte. */
    private final NativeString pattern;

    /**
     * The start offset of each capture in the text; {@link #ends} has the end offsets. Capture 0 is the whole match.
     */
    private final int[] starts = new int[MAX_CAPTURES + 1];

    private final int[] ends = new int[MAX_CAPTURES + 1];
    private int captures;

    /** @param stack has the text and the pattern as its first values */
    PatternMatcher(LuaStack stack) {
        this.stack = stack;
        text = stack.view(1);
        pattern = stack.view(2);
    }

    boolean isAnchored() {
        return pattern.at(0) == '^';
    }

    /** Returns the end offset of the match that begins at {@code start}, or {@link #NO_MATCH}. */
    int matchAt(int start) {
        captures = 0;
        starts[0] = start;
        ends[0] = match(start, isAnchored() ? 1 : 0, 0);
        return ends[0];
    }

    /** As {@link #matchAt}, but no character of the pattern is special. */
    int matchPlainAt(int start) {
        return matchLiteral(start, pattern, 0, pattern.length());
    }

    /** @param orMatch whether to push the whole match if there are no captures */
    int pushCaptures(boolean orMatch) {
        int count = Math.max(captures, orMatch ? 1 : 0);
        stack.reserve(count);
        for (int i = 1; i <= count; i++) {
            if (ends[i] == POSITION) {
                stack.push(starts[i] + 1);
            } else {
                stack.push(capture(i));
            }
        }
        return count;
    }

    String capture(int number) {
        int i = number == 1 && captures == 0 ? 0 : number;
        if (i > captures || ends[i] == OPEN) {
            throw new LuaError(i > captures ? "invalid capture index" : "unfinished capture");
        }
        return ends[i] == POSITION ? Integer.toString(starts[i] + 1) : text.substring(starts[i], ends[i]);
    }

    /**
     * Matches the pattern from offset {@code item} on against the text from offset {@code at} on. Returns the end
     * offset of the match in the text, or {@link #NO_MATCH}.
     */
    private int match(int at, int item, int depth) {
        if (depth > MAX_DEPTH) {
            throw new LuaError("pattern too complex");
        }
        while (at != NO_MATCH && pattern.at(item) != 0) {
            stack.limits.check();
            char first = pattern.at(item);
            char second = pattern.at(item + 1);
            if (first == '(' || first == ')') {
                return first == '(' ? openCapture(at, item + 1, depth + 1) : closeCapture(at, item + 1, depth + 1);
            } else if (first == '$' && second == 0) {
                return at == text.length() ? at : NO_MATCH;
            } else if (first == '%' && second == 'b') {
                at = matchBalanced(at, item + 2);
                item += 4;
            } else if (first == '%' && second == 'f') {
                at = matchFrontier(at, item + 2);
                item = classEnd(item + 2);
            } else if (first == '%' && isInClass(second, 'd')) {
                at = matchCapture(at, second - '0');
                item += 2;
            } else {
                int end = classEnd(item);
                if ("?*+-".indexOf(pattern.at(end)) >= 0) {
                    return matchRepeated(at, item, end, depth + 1);
                }
                at = matchesOne(at, item, end) ? at + 1 : NO_MATCH;
                item = end;
            }
        }
        return at;
    }

    private int matchRepeated(int at, int item, int end, int depth) {
        char quantifier = pattern.at(end);
        int result = NO_MATCH;
        if (quantifier == '-') {
            do {
                result = match(at, end + 1, depth);
            } while (result == NO_MATCH && matchesOne(at++, item, end));
            return result;
        }
        int count = 0;
        while ((count == 0 || quantifier != '?') && matchesOne(at + count, item, end)) {
            count++;
        }
        for (; result == NO_MATCH && count >= (quantifier == '+' ? 1 : 0); count--) {
            result = match(at + count, end + 1, depth);
        }
        return result;
    }

    private int openCapture(int at, int item, int depth) {
        if (++captures > MAX_CAPTURES) {
            throw new LuaError("too many captures");
        }
        boolean isPosition = pattern.at(item) == ')';
        starts[captures] = at;
        ends[captures] = isPosition ? POSITION : OPEN;
        int result = match(at, isPosition ? item + 1 : item, depth);
        captures -= result == NO_MATCH ? 1 : 0;
        return result;
    }

    private int closeCapture(int at, int item, int depth) {
        for (int i = captures; i > 0; i--) {
            if (ends[i] == OPEN) {
                ends[i] = at;
                int result = match(at, item, depth);
                ends[i] = result == NO_MATCH ? OPEN : at;
                return result;
            }
        }
        throw new LuaError("invalid pattern capture");
    }

    private int matchCapture(int at, int i) {
        if (i == 0 || i > captures || ends[i] == OPEN) {
            throw new LuaError("invalid capture index");
        }
        return ends[i] == POSITION ? NO_MATCH : matchLiteral(at, text, starts[i], ends[i]);
    }

    private int matchLiteral(int at, NativeString literal, int from, int to) {
        stack.limits.check();
        for (int i = from; i < to; i++, at++) {
            if (at == text.length() || text.at(at) != literal.at(i)) {
                return NO_MATCH;
            }
        }
        return at;
    }

    private int matchBalanced(int at, int item) {
        if (pattern.at(item) == 0 || pattern.at(item + 1) == 0) {
            throw new LuaError("unbalanced pattern");
        }
        if (text.at(at) != pattern.at(item)) {
            return NO_MATCH;
        }
        int open = 1;
        while (open > 0 && ++at < text.length()) {
            open += text.at(at) == pattern.at(item + 1) ? -1 : text.at(at) == pattern.at(item) ? 1 : 0;
        }
        return open == 0 ? at + 1 : NO_MATCH;
    }

    @SuppressWarnings("OrphanedFormatString") // %f is part of Lua's pattern syntax.
    private int matchFrontier(int at, int item) {
        if (pattern.at(item) != '[') {
            throw new LuaError("missing '[' after '%f' in pattern");
        }
        int end = classEnd(item);
        return !isInSet(at == 0 ? 0 : text.at(at - 1), item, end) && isInSet(text.at(at), item, end) ? at : NO_MATCH;
    }

    /** The pattern offset after the character class at {@code item}, such as {@code a}, {@code %d} or {@code [a-z]}. */
    private int classEnd(int item) {
        if (pattern.at(item) == '%' && pattern.at(item + 1) == 0) {
            throw new LuaError("malformed pattern (ends with '%')");
        }
        if (pattern.at(item) != '[') {
            return item + (pattern.at(item) == '%' ? 2 : 1);
        }
        int i = item + (pattern.at(item + 1) == '^' ? 2 : 1);
        do {
            if (pattern.at(i) == 0) {
                throw new LuaError("malformed pattern (missing ']')");
            }
            i += pattern.at(i) == '%' && pattern.at(i + 1) != 0 ? 2 : 1;
        } while (pattern.at(i) != ']');
        return i + 1;
    }

    private boolean matchesOne(int at, int item, int end) {
        stack.limits.check();
        return at < text.length()
                && switch (pattern.at(item)) {
                    case '.' -> true;
                    case '%' -> isInClass(text.at(at), pattern.at(item + 1));
                    case '[' -> isInSet(text.at(at), item, end);
                    default -> text.at(at) == pattern.at(item);
                };
    }

    private boolean isInSet(char c, int item, int end) {
        boolean isComplement = pattern.at(item + 1) == '^';
        boolean isFound = false;
        for (int i = item + (isComplement ? 2 : 1); i < end - 1 && !isFound; i++) {
            if (pattern.at(i) == '%') {
                isFound = isInClass(c, pattern.at(++i));
            } else if (pattern.at(i + 1) == '-' && i + 2 < end - 1) {
                isFound = pattern.at(i) <= c && c <= pattern.at(i + 2);
                i += 2;
            } else {
                isFound = pattern.at(i) == c;
            }
        }
        return isFound != isComplement;
    }

    static boolean isInClass(char c, char name) {
        return switch (name) {
            case 'a' -> isInClass(c, 'l') || isInClass(c, 'u');
            case 'c' -> c < ' ' || c == 127;
            case 'd' -> c >= '0' && c <= '9';
            case 'l' -> c >= 'a' && c <= 'z';
            case 'p' -> c > ' ' && c < 127 && !isInClass(c, 'w');
            case 's' -> c == ' ' || c >= '\t' && c <= '\r';
            case 'u' -> c >= 'A' && c <= 'Z';
            case 'w' -> isInClass(c, 'a') || isInClass(c, 'd');
            case 'x' -> HexFormat.isHexDigit(c);
            case 'z' -> c == 0;
            case 'A', 'C', 'D', 'L', 'P', 'S', 'U', 'W', 'X', 'Z' -> !isInClass(c, Character.toLowerCase(name));
            default -> c == name;
        };
    }
}
