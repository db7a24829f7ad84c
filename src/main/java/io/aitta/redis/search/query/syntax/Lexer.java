package io.aitta.redis.search.query.syntax;

import com.google.protobuf.ByteString;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.search.query.syntax.Node.Form;
import io.aitta.redis.search.query.syntax.Token.Kind;
import io.aitta.redis.search.text.Tokenizer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.function.LongConsumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Divides a query into tokens. As in Redis, punctuation that has no meaning separates words, like a space. */
final class Lexer {

    /** Bounds the memory and the time of parsing. A list of 100,000 tags fits. */
    static final int MAX_TOKENS = 250_000;

    /** The heap size of a token and of its node, without their text. */
    static final int TOKEN_BYTES = 128;

    private static final String SYMBOLS = "(){}[]|-~:;%*\"";
    private static final List<String> COMPARISONS = List.of("==", "!=", ">=", "<=", ">", "<");
    private static final Pattern NUMBER = Pattern.compile(
            "[+-]?inf(?:inity)?|-?(?:\\d++(?:\\.\\d++)?|\\.\\d++)(?:e[+-]?\\d++)?", Pattern.CASE_INSENSITIVE);

    private final String query;
    private final boolean isLegacy;
    private final Matcher number;
    private final List<Token> tokens = new ArrayList<>();
    private int offset;

    /** The offset of the latest {@code [} that is still open, or -1. */
    private int bracket = -1;

    private Lexer(ByteString query, int dialect) {
        this.query = query.toString(StandardCharsets.ISO_8859_1);
        this.isLegacy = dialect == 1;
        this.number = NUMBER.matcher(this.query);
    }

    /** The last token is {@link Kind#END}. */
    static List<Token> tokens(ByteString query, int dialect, LongConsumer memory) {
        var lexer = new Lexer(query, dialect);
        while (lexer.offset < lexer.query.length()) {
            int before = lexer.tokens.size();
            lexer.readToken();
            memory.accept((long) TOKEN_BYTES * (lexer.tokens.size() - before));
            if (lexer.tokens.size() > MAX_TOKENS) {
                throw RedisException.limit(
                        "the query has more than " + MAX_TOKENS + " words and operators; divide it into several");
            }
        }
        lexer.tokens.add(new Token(Kind.END, "", query.size()));
        return lexer.tokens;
    }

    private void readToken() {
        char c = query.charAt(offset);
        if (query.startsWith("=>", offset)) {
            symbol("=>");
        } else if (c == '@' && termEnd(offset + 1) > offset + 1) {
            readField();
        } else if (!readWildcard() && !readQuoted() && !readNumber() && !readTerm()) {
            if (SYMBOLS.indexOf(c) >= 0) {
                bracket = c == '[' ? offset : c == ']' ? -1 : bracket;
                symbol(String.valueOf(c));
            } else {
                offset++;
            }
        }
    }

    private void symbol(String text) {
        add(new Token(Kind.SYMBOL, text, offset), offset + text.length());
    }

    private boolean add(Token token, int end) {
        tokens.add(token);
        offset = end;
        return true;
    }

    /** A comparison is an operator only after a field. */
    private void readField() {
        int end = termEnd(offset + 1);
        add(new Token(Kind.FIELD, query.substring(offset + 1, end), offset), end);
        while (at(offset) == ' ') {
            offset++;
        }
        for (String comparison : COMPARISONS) {
            if (!isLegacy && query.startsWith(comparison, offset)) {
                symbol(comparison);
                return;
            }
        }
    }

    private boolean readWildcard() {
        int end = !isLegacy && query.startsWith("w'", offset) ? closingQuote(offset + 1) : -1;
        if (end < 0) {
            return false;
        }
        boolean isParameter = at(offset + 2) == '$';
        String pattern = query.substring(offset + (isParameter ? 3 : 2), end);
        return add(new Token(Kind.TERM, pattern, offset, isParameter, Form.WILDCARD), end + 1);
    }

    /** From dialect 2 on, a star before or after the quotes makes the quoted text one suffix, prefix or infix. */
    private boolean readQuoted() {
        boolean hasLeadingStar = !isLegacy && at(offset) == '*';
        int start = offset + (hasLeadingStar ? 1 : 0);
        int end = at(start) == '"' || (at(start) == '\'' && !isLegacy) ? closingQuote(start) : -1;
        if (end < 0) {
            return false;
        }
        boolean hasTrailingStar = !isLegacy && at(end + 1) == '*';
        var form = formOf(hasLeadingStar, hasTrailingStar);
        var kind = form == Form.EXACT ? Kind.QUOTED : Kind.TERM;
        return add(
                new Token(kind, query.substring(start + 1, end), offset, false, form), end + (hasTrailingStar ? 2 : 1));
    }

    private static Form formOf(boolean hasLeadingStar, boolean hasTrailingStar) {
        return hasLeadingStar
                ? (hasTrailingStar ? Form.INFIX : Form.SUFFIX)
                : (hasTrailingStar ? Form.PREFIX : Form.EXACT);
    }

    private int closingQuote(int opening) {
        for (int i = opening + 1; i < query.length(); i += at(i) == '\\' ? 2 : 1) {
            if (at(i) == at(opening)) {
                return i;
            }
        }
        return -1;
    }

    /** The longer of a number and a term wins, so {@code 3d} is a term, and {@code 3.5} is a number. */
    private boolean readNumber() {
        if (!number.region(offset, query.length()).lookingAt()) {
            return false;
        }
        int end = number.end();
        int termEnd = termEnd(offset);
        boolean isWord = Character.isLetter(at(end - 1)) || at(offset) == '.';
        if (termEnd > end || (termEnd == end && at(end) == '*') || (isWord && !expectsNumber())) {
            return false;
        }
        return add(new Token(Kind.NUMBER, number.group(), offset), end);
    }

    /** Elsewhere {@code -inf} is the start of {@code -information}, and {@code .5} the end of {@code v1.5}. */
    private boolean expectsNumber() {
        var previous = tokens.isEmpty() ? null : tokens.get(tokens.size() - 1);
        return bracket >= 0 || (previous != null && COMPARISONS.stream().anyMatch(previous::is));
    }

    private boolean readTerm() {
        boolean hasLeadingStar = at(offset) == '*';
        int start = offset + (hasLeadingStar ? 1 : 0);
        boolean isParameter = at(start) == '$';
        start += isParameter ? 1 : 0;
        int end = termEnd(start);
        if (end == start) {
            return false;
        }
        boolean hasTrailingStar = at(end) == '*';
        var form = formOf(hasLeadingStar, hasTrailingStar);
        var token = new Token(Kind.TERM, query.substring(start, end), offset, isParameter, form);
        return add(token, end + (hasTrailingStar ? 1 : 0));
    }

    private int termEnd(int start) {
        int end = start;
        while (end < query.length()) {
            if (isEscape(query, end)) {
                end += 2;
            } else if (Tokenizer.isWordCharacter(at(end))) {
                end++;
            } else {
                break;
            }
        }
        return end;
    }

    private char at(int position) {
        return position < query.length() ? query.charAt(position) : 0;
    }

    /** Whether a backslash at this position escapes the next character. Letters and digits cannot be escaped. */
    private static boolean isEscape(String text, int position) {
        return text.charAt(position) == '\\'
                && position + 1 < text.length()
                && (text.charAt(position + 1) == '_' || !Tokenizer.isWordCharacter(text.charAt(position + 1)));
    }

    /** The bytes that a token's text stands for. */
    static ByteString unescape(String text) {
        var plain = new StringBuilder(text.length());
        for (int i = 0; i < text.length(); i++) {
            plain.append(text.charAt(isEscape(text, i) ? ++i : i));
        }
        return bytes(plain.toString());
    }

    static ByteString unescape(ByteString text) {
        return unescape(text.toString(StandardCharsets.ISO_8859_1));
    }

    static ByteString bytes(String text) {
        return ByteString.copyFrom(text, StandardCharsets.ISO_8859_1);
    }
}
