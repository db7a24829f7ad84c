package io.aitta.redis.port.resp;

import java.io.ByteArrayOutputStream;
import java.util.ArrayList;
import java.util.List;

/**
 * Splits an inline command into arguments. Double quotes allow escapes such as {@code \n} and {@code \x0a}; single
 * quotes allow only {@code \'}.
 */
final class InlineCommandParser {
    private final byte[] bytes;
    private final int end;
    private final ByteArrayOutputStream word = new ByteArrayOutputStream();
    private int at;

    private InlineCommandParser(byte[] bytes, int start, int end) {
        this.bytes = bytes;
        this.at = start;
        this.end = end;
    }

    static List<byte[]> split(byte[] bytes, int start, int end) throws ProtocolException {
        return new InlineCommandParser(bytes, start, end).words();
    }

    private List<byte[]> words() throws ProtocolException {
        var words = new ArrayList<byte[]>();
        while (true) {
            while (at < end && isBlank(bytes[at])) {
                at++;
            }
            if (at == end) {
                return words;
            }
            word.reset();
            while (at < end && !isBlank(bytes[at])) {
                byte next = bytes[at++];
                if (next == '"' || next == '\'') {
                    quoted(next);
                } else {
                    word.write(next);
                }
            }
            words.add(word.toByteArray());
        }
    }

    private void quoted(byte quote) throws ProtocolException {
        while (at < end && bytes[at] != quote) {
            byte next = bytes[at++];
            if (next != '\\' || at == end) {
                word.write(next);
            } else if (quote == '"') {
                escape();
            } else if (bytes[at] == '\'') {
                word.write(bytes[at++]);
            } else {
                word.write(next);
            }
        }
        boolean closed = at < end;
        at++;
        if (!closed || at < end && !isBlank(bytes[at])) {
            throw new ProtocolException("unbalanced quotes in request");
        }
    }

    private void escape() {
        byte escaped = bytes[at++];
        if (escaped == 'x' && at + 2 <= end && hex(bytes[at]) >= 0 && hex(bytes[at + 1]) >= 0) {
            word.write(hex(bytes[at]) << 4 | hex(bytes[at + 1]));
            at += 2;
            return;
        }
        word.write(
                switch (escaped) {
                    case 'n' -> '\n';
                    case 'r' -> '\r';
                    case 't' -> '\t';
                    case 'b' -> '\b';
                    case 'a' -> 7;
                    default -> escaped;
                });
    }

    private static int hex(byte digit) {
        return Character.digit(digit, 16);
    }

    private static boolean isBlank(byte character) {
        return character == ' ' || character >= '\t' && character <= '\r' || character == 0;
    }
}
