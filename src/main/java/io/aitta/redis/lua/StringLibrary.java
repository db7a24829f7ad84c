package io.aitta.redis.lua;

import io.aitta.redis.lua.LuaStack.Type;
import java.util.Map;

/** The string functions that take patterns, over {@link PatternMatcher}. {@code sandbox.lua} adds gmatch. */
final class StringLibrary {
    private StringLibrary() {}

    static void register(Map<String, LuaFunction> functions) {
        functions.put("string.find", stack -> search(stack, true));
        functions.put("string.match", stack -> search(stack, false));
        functions.put("string.gsub", StringLibrary::substitute);
    }

    private static int search(LuaStack stack, boolean isFind) {
        var matcher = new PatternMatcher(stack);
        int length = stack.view(1).length();
        int from = stack.integer(3, 1);
        int first = Math.max(0, Math.min(length, from < 0 ? length + from : from - 1));
        boolean isPlain = isFind && (stack.isTrue(4) || !hasSpecials(stack.view(2)));
        int last = !isPlain && matcher.isAnchored() ? first : length;
        for (int start = first; start <= last; start++) {
            int end = isPlain ? matcher.matchPlainAt(start) : matcher.matchAt(start);
            if (end != PatternMatcher.NO_MATCH) {
                return (isFind ? stack.push(start + 1) + stack.push(end) : 0) + matcher.pushCaptures(!isFind);
            }
        }
        return stack.pushNil();
    }

    private static boolean hasSpecials(NativeString pattern) {
        int i = 0;
        while ("\0^$*+?.([%-".indexOf(pattern.at(i)) < 0) {
            i++;
        }
        return pattern.at(i) != 0;
    }

    /**
     * Implements {@code string.gsub} with a string as the replacement. {@code sandbox.lua} handles tables and functions
     * as replacements, so that no Java {@link Buffer} stays allocated while Lua code runs.
     */
    private static int substitute(LuaStack stack) {
        var matcher = new PatternMatcher(stack);
        var text = stack.view(1);
        if (stack.type(3) != Type.STRING && stack.type(3) != Type.NUMBER) {
            throw stack.badArgument(3, "string/function/table expected");
        }
        var template = stack.view(3);
        int max = stack.integer(4, Integer.MAX_VALUE);
        var result = new Buffer(stack.limits);
        int count = 0;
        int copied = 0;
        for (int at = 0; count < max && at <= (matcher.isAnchored() ? 0 : text.length()); ) {
            stack.limits.check();
            int end = matcher.matchAt(at);
            if (end != PatternMatcher.NO_MATCH) {
                expand(template, matcher, result.add(text.substring(copied, at)));
                copied = end;
                count++;
            }
            at = Math.max(at + 1, end);
        }
        return stack.push(result.add(text.substring(copied, text.length())).toString()) + stack.push(count);
    }

    private static void expand(NativeString template, PatternMatcher matcher, Buffer result) {
        for (int i = 0; i < template.length(); i++) {
            if (template.at(i) == '%' && PatternMatcher.isInClass(template.at(++i), 'd')) {
                result.add(matcher.capture(template.at(i) - '0'));
            } else {
                result.add(template.at(i));
            }
        }
    }
}
