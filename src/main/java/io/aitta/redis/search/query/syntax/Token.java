package io.aitta.redis.search.query.syntax;

/**
 * A token of a query. Its text has one character for each byte of the query, because tags need not be UTF-8.
 *
 * @param text without quotes, stars, {@code @} and {@code $}, but with its backslashes
 * @param offset in bytes from the start of the query
 * @param isParameter whether the text is the name of a parameter
 * @param form for a TERM: whether stars or {@code w'...'} make it a pattern
 */
record Token(Kind kind, String text, int offset, boolean isParameter, Node.Form form) {

    enum Kind {
        TERM,
        NUMBER,
        QUOTED,
        FIELD,
        SYMBOL,
        END
    }

    Token(Kind kind, String text, int offset) {
        this(kind, text, offset, false, Node.Form.EXACT);
    }

    boolean is(String symbol) {
        return kind == Kind.SYMBOL && text.equals(symbol);
    }

    /** Whether this is a word, a number or a parameter, and no pattern. */
    boolean isPlain() {
        return (kind == Kind.TERM || kind == Kind.NUMBER) && form == Node.Form.EXACT;
    }

    boolean isKeyword(String keyword) {
        return isPlain() && !isParameter && text.equalsIgnoreCase(keyword);
    }
}
