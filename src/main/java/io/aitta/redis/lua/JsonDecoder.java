package io.aitta.redis.lua;

import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import java.util.Map;
import java.util.regex.Pattern;

/** {@code cjson.decode}. Unlike a JSON library, it passes on the bytes of strings whether or not they are UTF-8. */
final class JsonDecoder {
    /** The token names that cjson uses in error messages, by the token's first character. */
    private static final Map<Character, String> TOKENS = Map.of(
            '\0',
            "T_END",
            '{',
            "T_OBJ_BEGIN",
            '}',
            "T_OBJ_END",
            '[',
            "T_ARR_BEGIN",
            ']',
            "T_ARR_END",
            '"',
            "T_STRING",
            ':',
            "T_COLON",
            ',',
            "T_COMMA");

    private static final Pattern VALID_NUMBER = Pattern.compile("-?(0|[1-9]\\d*)(\\.\\d+)?([eE][+-]?\\d+)?");

    private final LuaStack stack;
    private final NativeString text;
    private final int maxDepth;
    private final boolean acceptsInvalidNumbers;
    private int at;

    JsonDecoder(LuaStack stack, int maxDepth, boolean acceptsInvalidNumbers) {
        this.stack = stack;
        this.maxDepth = maxDepth;
        this.acceptsInvalidNumbers = acceptsInvalidNumbers;
        text = stack.view(1);
    }

    int decode() {
        pushValue(1);
        require('\0', "the end");
        return 1;
    }

    private void pushValue(int depth) {
        if (accept('"')) {
            pushString();
        } else if (accept('[') || accept('{')) {
            pushTable(text.at(at - 1) == '[', depth);
        } else {
            pushLiteral();
        }
    }

    private void pushTable(boolean isArray, int depth) {
        if (depth > maxDepth) {
            throw new LuaError("Found too many nested data structures (" + depth + ") at character " + at);
        }
        stack.pushTable();
        for (int position = 1; !accept(isArray ? ']' : '}'); position++) {
            if (position > 1) {
                require(',', isArray ? "comma or array end" : "comma or object end");
            }
            if (isArray) {
                pushValue(depth + 1);
                stack.set(position);
            } else {
                require('"', "object key string");
                pushString();
                require(':', "colon");
                pushValue(depth + 1);
                stack.set();
            }
        }
    }

    private void pushLiteral() {
        int end = at;
        while (PatternMatcher.isInClass(text.at(end), 'w') || "+-.".indexOf(text.at(end)) >= 0) {
            end++;
        }
        String word = text.substring(at, end);
        switch (word) {
            case "true", "false" -> stack.push(word.equals("true"));
            case "null" -> stack.pushJsonNull();
            default -> {
                stack.push(word);
                if (!stack.isNumeric(-1)
                        || !acceptsInvalidNumbers && !VALID_NUMBER.matcher(word).matches()) {
                    throw expected("value");
                }
                double number = stack.number(-1);
                stack.pop();
                stack.push(number);
            }
        }
        at = end;
    }

    private void pushString() {
        var out = new Buffer(stack.limits);
        while (text.at(at) != '"') {
            if (text.at(at) == 0) {
                throw expected("value", "unexpected end of string");
            } else if (text.at(at) != '\\') {
                out.add(text.at(at++));
            } else if (text.at(at + 1) == 'u') {
                addCodePoint(out);
            } else {
                int escape = JsonLibrary.ESCAPES.indexOf(text.at(at + 1));
                if (escape < 0) {
                    throw expected("value", "invalid escape code");
                }
                out.add(JsonLibrary.ESCAPED.charAt(escape));
                at += 2;
            }
        }
        at++;
        stack.push(out.toString());
    }

    private void addCodePoint(Buffer out) {
        char first = codeUnit(at, false);
        String units = Character.isHighSurrogate(first) ? "" + first + codeUnit(at + 6, true) : "" + first;
        for (byte b : units.getBytes(StandardCharsets.UTF_8)) {
            out.add(b);
        }
        at += 6 * units.length();
    }

    private char codeUnit(int from, boolean isLowSurrogate) {
        String escape = from + 6 <= text.length() ? text.substring(from, from + 6) : "";
        if (escape.startsWith("\\u") && escape.chars().skip(2).allMatch(HexFormat::isHexDigit)) {
            char unit = (char) HexFormat.fromHexDigits(escape, 2, 6);
            if (Character.isLowSurrogate(unit) == isLowSurrogate) {
                stack.limits.check();
                return unit;
            }
        }
        throw expected("value", "invalid unicode escape code");
    }

    private boolean accept(char token) {
        while (" \t\r\n".indexOf(text.at(at)) >= 0) {
            at++;
        }
        boolean isNext = text.at(at) == token;
        at += isNext ? 1 : 0;
        return isNext;
    }

    private void require(char token, String name) {
        if (!accept(token)) {
            throw expected(name);
        }
    }

    private LuaError expected(String name) {
        return expected(name, TOKENS.getOrDefault(text.at(at), "invalid token"));
    }

    private LuaError expected(String name, String found) {
        return new LuaError("Expected " + name + " but found " + found + " at character " + (at + 1));
    }
}
