package io.aitta.redis.lua;

import io.aitta.redis.lua.LuaStack.Type;
import java.math.BigDecimal;
import java.math.MathContext;
import java.util.EnumMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;

/** The {@code cjson} library: its settings, which are reset before each script, and its encoder. */
final class JsonLibrary {
    /**
     * The characters that have a short escape sequence in JSON. {@link #ESCAPES} has, at the same index, the character
     * that follows the backslash.
     */
    static final String ESCAPED = "\"\\/\b\f\n\r\t";

    static final String ESCAPES = "\"\\/bfnrt";

    /** A setting whose maximum is 1 is a boolean. */
    private enum Setting {
        ENCODE_MAX_DEPTH(Limits.DEPTH, Integer.MAX_VALUE),
        DECODE_MAX_DEPTH(Limits.DEPTH, Integer.MAX_VALUE),
        PRECISION(14, 14),
        KEEP_BUFFER(1, 1),
        ENCODE_INVALID_NUMBERS(0, 1),
        DECODE_INVALID_NUMBERS(1, 1),
        SPARSE_AS_OBJECT(0, 1),
        SPARSE_RATIO(2, Integer.MAX_VALUE),
        SPARSE_SAFE(10, Integer.MAX_VALUE);

        final int initial;
        final int max;

        Setting(int initial, int max) {
            this.initial = initial;
            this.max = max;
        }
    }

    private final Map<Setting, Integer> settings = new EnumMap<>(Setting.class);

    void reset() {
        settings.clear();
    }

    void register(Map<String, LuaFunction> functions) {
        functions.put("cjson.encode", stack -> {
            var out = new Buffer(stack.limits);
            encode(withOneArgument(stack), out, 1);
            return stack.push(out.toString());
        });
        functions.put("cjson.decode", this::decode);
        functions.put("cjson.encode_max_depth", accessor(Setting.ENCODE_MAX_DEPTH));
        functions.put("cjson.decode_max_depth", accessor(Setting.DECODE_MAX_DEPTH));
        functions.put("cjson.encode_number_precision", accessor(Setting.PRECISION));
        functions.put("cjson.encode_keep_buffer", accessor(Setting.KEEP_BUFFER));
        functions.put("cjson.encode_invalid_numbers", accessor(Setting.ENCODE_INVALID_NUMBERS));
        functions.put("cjson.decode_invalid_numbers", accessor(Setting.DECODE_INVALID_NUMBERS));
        functions.put(
                "cjson.encode_sparse_array",
                accessor(Setting.SPARSE_AS_OBJECT, Setting.SPARSE_RATIO, Setting.SPARSE_SAFE));
    }

    private static LuaStack withOneArgument(LuaStack stack) {
        if (stack.size() != 1) {
            throw stack.badArgument(1, "expected 1 argument");
        }
        return stack;
    }

    private int get(Setting setting) {
        return settings.getOrDefault(setting, setting.initial);
    }

    /**
     * Creates a Lua function for some settings. It takes their new values as optional arguments, and returns the
     * current values of all of them.
     */
    private LuaFunction accessor(Setting... parameters) {
        return stack -> {
            stack.resize(parameters.length);
            int results = 0;
            for (var setting : parameters) {
                int index = results + 1;
                int value = switch (stack.type(index)) {
                    case BOOLEAN -> stack.isTrue(index) ? 1 : 0;
                    case STRING -> List.of("off", "on").indexOf(stack.string(index));
                    default -> stack.integer(index, get(setting));
                };
                if (value < 0 || value > setting.max) {
                    throw stack.badArgument(index, "expected integer between 0 and " + setting.max);
                }
                settings.put(setting, value);
                results += setting.max == 1 ? stack.push(value == 1) : stack.push(value);
            }
            return results;
        };
    }

    private int decode(LuaStack stack) {
        return new JsonDecoder(
                        withOneArgument(stack),
                        Math.min(Limits.DEPTH, get(Setting.DECODE_MAX_DEPTH)),
                        get(Setting.DECODE_INVALID_NUMBERS) == 1)
                .decode();
    }

    /** Pops the top value, and appends its JSON to {@code out}. */
    private void encode(LuaStack stack, Buffer out, int depth) {
        switch (stack.type(-1)) {
            case NIL, USERDATA -> out.add("null");
            case BOOLEAN -> out.add(Boolean.toString(stack.isTrue(-1)));
            case NUMBER -> out.add(format(stack, stack.number(-1)));
            case STRING -> quote(stack.string(-1), out);
            case TABLE -> encodeTable(stack, out, depth);
            default -> throw cannotSerialize(stack.type(-1), "type not supported");
        }
        stack.pop();
    }

    private void encodeTable(LuaStack stack, Buffer out, int depth) {
        if (depth > Math.min(Limits.DEPTH, get(Setting.ENCODE_MAX_DEPTH))) {
            throw new LuaError("Cannot serialise, excessive nesting (" + depth + ")");
        }
        stack.reserve(4);
        var shape = stack.shape();
        if (isArray(shape)) {
            for (int i = 1; i <= shape.maxPosition(); i++) {
                stack.get(i);
                encode(stack, out.add(i == 1 ? '[' : ','), depth + 1);
            }
            out.add(']');
            return;
        }
        out.add('{');
        stack.pushNil();
        for (String separator = ""; stack.next(); separator = ",") {
            String name = switch (stack.type(-2)) {
                case STRING -> stack.string(-2);
                case NUMBER -> format(stack, stack.number(-2));
                default -> throw cannotSerialize(stack.type(-2), "table key must be a number or string");
            };
            quote(name, out.add(separator));
            encode(stack, out.add(':'), depth + 1);
        }
        out.add('}');
    }

    private boolean isArray(LuaStack.Shape shape) {
        long ratio = get(Setting.SPARSE_RATIO);
        boolean isSparse = ratio > 0 && shape.maxPosition() > Math.max(shape.size() * ratio, get(Setting.SPARSE_SAFE));
        if (isSparse && get(Setting.SPARSE_AS_OBJECT) == 0) {
            throw cannotSerialize(Type.TABLE, "excessively sparse array");
        }
        return shape.maxPosition() > 0 && !isSparse;
    }

    /**
     * Formats a number by Lua's own conversion to a string, which has cjson's default precision of 14 digits. If the
     * script has set a precision, the number is rounded first.
     */
    private String format(LuaStack stack, double number) {
        if (!Double.isFinite(number) && get(Setting.ENCODE_INVALID_NUMBERS) == 0) {
            throw cannotSerialize(Type.NUMBER, "must not be NaN or Inf");
        }
        boolean isRounded = Double.isFinite(number) && settings.containsKey(Setting.PRECISION);
        stack.push(isRounded ? new BigDecimal(number, new MathContext(get(Setting.PRECISION))).doubleValue() : number);
        String text = stack.string(-1);
        stack.pop();
        return text;
    }

    private static void quote(String text, Buffer out) {
        out.add('"');
        for (int i = 0; i < text.length(); i++) {
            char c = text.charAt(i);
            int escape = ESCAPED.indexOf(c);
            if (escape >= 0) {
                out.add('\\').add(ESCAPES.charAt(escape));
            } else if (c < ' ' || c == 127) {
                out.add("\\u").add(HexFormat.of().toHexDigits(c));
            } else {
                out.add(c);
            }
        }
        out.add('"');
    }

    private static LuaError cannotSerialize(Type type, String reason) {
        return new LuaError("Cannot serialise " + type + ": " + reason);
    }
}
