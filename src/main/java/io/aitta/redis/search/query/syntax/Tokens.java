package io.aitta.redis.search.query.syntax;

import com.google.protobuf.ByteString;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.search.query.syntax.Token.Kind;
import io.aitta.redis.search.schema.SchemaField;
import java.util.List;

/** The tokens of a query, which the parsers consume from left to right. Errors have the texts of Redis. */
final class Tokens {

    private static final int MAX_QUOTED_LENGTH = 100;

    private final List<Token> tokens;
    private final QueryContext context;
    private int position;

    Tokens(ByteString query, QueryContext context) {
        this.tokens = Lexer.tokens(query, context.dialect(), context.memory());
        this.context = context;
    }

    Token peek() {
        return peek(0);
    }

    Token peek(int ahead) {
        return tokens.get(Math.min(position + ahead, tokens.size() - 1));
    }

    Token next() {
        var token = peek();
        if (token.kind() == Kind.END) {
            throw syntaxError();
        }
        position++;
        return token;
    }

    boolean accept(String symbol) {
        boolean matches = peek().is(symbol);
        position += matches ? 1 : 0;
        return matches;
    }

    void expect(String symbol) {
        if (!accept(symbol)) {
            throw syntaxError();
        }
    }

    Token expect(Kind kind) {
        if (peek().kind() != kind) {
            throw syntaxError();
        }
        return next();
    }

    /** Consumes a word, a number or a parameter. */
    Token plain() {
        if (!peek().isPlain()) {
            throw syntaxError();
        }
        return next();
    }

    /** The bytes that a token stands for: its parameter's value, or its text without escapes. */
    ByteString value(Token token) {
        if (!token.isParameter()) {
            return token.form() == Node.Form.WILDCARD ? Lexer.bytes(token.text()) : Lexer.unescape(token.text());
        }
        if (context.dialect() == 1) {
            throw error("Syntax error", token);
        }
        return context.parameter(Lexer.unescape(token.text()).toStringUtf8());
    }

    /** Like {@link #value}, for a word or a tag. As in Redis, its escapes also count in the value of a parameter. */
    ByteString term(Token token) {
        return token.isParameter() && token.form() != Node.Form.WILDCARD ? Lexer.unescape(value(token)) : value(token);
    }

    String text(Token token) {
        return value(token).toStringUtf8();
    }

    /** Consumes a number, or a parameter that holds one. */
    double number() {
        boolean isNegated = peek(1).isParameter() && accept("-");
        var token = peek();
        if (token.kind() != Kind.NUMBER && !(token.isPlain() && token.isParameter())) {
            throw syntaxError();
        }
        double number = Decimals.parse(text(next()));
        if (Double.isNaN(number)) {
            throw new RedisException(
                    "Invalid numeric value (" + text(token) + ") for parameter `" + token.text() + "`");
        }
        return isNegated ? -number : number;
    }

    /** Resolves a field that must have a type, and must be searchable. */
    SchemaField field(Token name, SchemaField.Type type) {
        var field = context.schema().field(text(name)).orElseThrow(() -> error("Unknown field", name));
        if (field.type() != type) {
            throw error("Expected a " + type + " field", name);
        }
        if (field.has(SchemaField.Flag.NOINDEX)) {
            throw error("The field has the option NOINDEX, and cannot be searched,", name);
        }
        return field;
    }

    /** The error for the next token. Like Redis, it quotes the nearest word at or before that token. */
    RedisException syntaxError() {
        int near = Math.min(position, tokens.size() - 1);
        while (near > 0
                && (tokens.get(near).kind() == Kind.SYMBOL || tokens.get(near).kind() == Kind.END)) {
            near--;
        }
        int offset = peek().kind() == Kind.END ? tokens.get(near).offset() : peek().offset();
        return error("Syntax error", offset, tokens.get(near).text());
    }

    RedisException error(String what, Token token) {
        return error(what, token.offset(), token.text());
    }

    private static RedisException error(String what, int offset, String near) {
        String start = near.substring(0, Math.min(near.length(), MAX_QUOTED_LENGTH));
        return new RedisException(
                what + " at offset " + offset + " near " + Lexer.bytes(start).toStringUtf8());
    }
}
