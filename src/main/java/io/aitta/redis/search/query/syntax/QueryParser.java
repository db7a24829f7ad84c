package io.aitta.redis.search.query.syntax;

import com.google.protobuf.ByteString;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.search.query.syntax.Node.And;
import io.aitta.redis.search.query.syntax.Node.Constant;
import io.aitta.redis.search.query.syntax.Node.Form;
import io.aitta.redis.search.query.syntax.Node.Proximity;
import io.aitta.redis.search.query.syntax.Node.Word;
import io.aitta.redis.search.query.syntax.Token.Kind;
import io.aitta.redis.search.schema.SchemaField;
import io.aitta.redis.search.schema.SchemaField.Flag;
import io.aitta.redis.search.schema.SchemaField.Type;
import io.aitta.redis.search.text.Tokenizer;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Parses a query by recursive descent. The dialects differ in precedence:
 *
 * <pre>
 *                 dialect 1      dialect 2
 *   -a b          -(a b)         (-a) b
 *   &#64;f:a b        &#64;f:(a b)       (&#64;f:a) b
 *   a (b) | c     a ((b) | c)    (a (b)) | c
 * </pre>
 *
 * A method returns null for a part that consists only of stop words. Such a part is left out of the query.
 */
public final class QueryParser {

    /** Bounds the recursion here, and in everything that walks the tree. */
    static final int MAX_DEPTH = 128;

    private final Tokens tokens;
    private final QueryContext context;
    private final FieldClauses clauses;
    private final boolean isLegacy;

    /** The TEXT fields that the enclosing field modifiers allow. */
    private List<SchemaField> scope;

    private int depth;

    private QueryParser(ByteString query, QueryContext context) {
        this.tokens = new Tokens(query, context);
        this.context = context;
        this.clauses = new FieldClauses(tokens, context);
        this.isLegacy = context.dialect() == 1;
        this.scope = context.textFields();
    }

    /** @throws RedisException if the query is invalid */
    public static Node parse(ByteString query, QueryContext context) {
        return new QueryParser(query, context).query();
    }

    private Node query() {
        Node parsed = tokens.peek().kind() == Kind.END ? null : expression();
        Node root = parsed == null ? Constant.NONE : parsed;
        if (!isLegacy && tokens.accept("=>")) {
            root = clauses.nearest(root);
        }
        if (tokens.peek().kind() != Kind.END) {
            throw tokens.syntaxError();
        }
        return root;
    }

    private @Nullable Node expression() {
        return isLegacy ? intersection(Set.of()) : union();
    }

    private @Nullable Node union() {
        var children = new ArrayList<Node>();
        do {
            addIfPresent(children, isLegacy ? unary() : intersection(Set.of()));
        } while (tokens.accept("|"));
        return children.size() > 1 ? new Node.Or(children) : only(children);
    }

    /** @param ends the operators before which the intersection ends, because they bind less tightly */
    private @Nullable Node intersection(Set<String> ends) {
        var children = new ArrayList<Node>();
        do {
            var child = isLegacy ? union() : unary();
            if (child instanceof And and && and.proximity() == null) {
                children.addAll(and.children());
            } else {
                addIfPresent(children, child);
            }
        } while (startsOperand(tokens.peek(), ends));
        return children.size() > 1 ? new And(children, null) : only(children);
    }

    private static boolean startsOperand(Token token, Set<String> ends) {
        return switch (token.kind()) {
            case END -> false;
            case SYMBOL -> "(-~%*".contains(token.text()) && !ends.contains(token.text());
            case QUOTED -> !ends.contains("\"");
            default -> true;
        };
    }

    private @Nullable Node unary() {
        if (++depth > MAX_DEPTH) {
            throw RedisException.limit("the query is nested more than " + MAX_DEPTH + " levels deep");
        }
        Node node;
        if (tokens.accept("-")) {
            var child = isLegacy ? intersection(Set.of("-", "~", "\"")) : unary();
            node = child == null ? null : new Node.Not(child);
        } else if (tokens.accept("~")) {
            var child = isLegacy ? intersection(Set.of("~")) : unary();
            node = child == null ? null : new Node.Preferred(child);
        } else {
            node = primary();
            if (tokens.peek().is("=>") && tokens.peek(1).is("{")) {
                var attributes = Attributes.parse(tokens);
                node = node == null ? null : attributes.applyTo(node);
            }
        }
        depth--;
        return node;
    }

    private @Nullable Node primary() {
        var token = tokens.peek();
        if (tokens.accept("(")) {
            var inner = expression();
            tokens.expect(")");
            return inner;
        } else if (tokens.accept("*")) {
            return Constant.ALL;
        } else if (token.is("%")) {
            return fuzzy();
        } else if (token.kind() == Kind.FIELD) {
            return fieldClause();
        } else if (token.kind() == Kind.QUOTED) {
            return phrase(tokens.next());
        } else if (!isLegacy && token.isKeyword("ismissing") && tokens.peek(1).is("(")) {
            return clauses.missing();
        } else if (token.isPlain()) {
            return words();
        }
        return word(tokens.expect(Kind.TERM), token.form());
    }

    /** In dialect 1, consecutive words bind more tightly than any operator. */
    private @Nullable Node words() {
        var words = new ArrayList<Node>();
        do {
            var token = tokens.next();
            if (token.isParameter() || !context.stopWords().contains(Tokenizer.normalize(tokens.text(token)))) {
                words.add(word(token, context.stems() ? Form.STEMMED : Form.EXACT));
            }
        } while (isLegacy && tokens.peek().isPlain());
        return words.size() > 1 ? new And(words, null) : only(words);
    }

    private Word word(Token token, Form form) {
        return new Word(Tokenizer.normalize(tokens.term(token).toStringUtf8()), form, scope);
    }

    private Node fuzzy() {
        int distance = 0;
        while (distance < 3 && tokens.accept("%")) {
            distance++;
        }
        var word = word(
                tokens.plain(),
                List.of(Form.FUZZY_1, Form.FUZZY_2, Form.FUZZY_3).get(distance - 1));
        for (int i = 0; i < distance; i++) {
            tokens.expect("%");
        }
        return word;
    }

    private @Nullable Node phrase(Token quoted) {
        if (quoted.text().isEmpty()) {
            if (isLegacy) {
                throw tokens.error("Syntax error", quoted);
            }
            FieldClauses.requireEmptyIndexed(scope);
            return new Word("", Form.EXACT, scope);
        }
        if (!isLegacy && quoted.text().matches("\\$\\w++")) {
            // Quotes around a parameter only turn stemming off.
            var value = Lexer.unescape(context.parameter(quoted.text().substring(1)));
            return new Word(Tokenizer.normalize(value.toStringUtf8()), Form.EXACT, scope);
        }
        var words = new ArrayList<Node>();
        var tokenizer = new Tokenizer(Lexer.bytes(quoted.text()).toStringUtf8(), context.stopWords());
        for (String word = tokenizer.next(); word != null; word = tokenizer.next()) {
            context.memory().accept(Lexer.TOKEN_BYTES);
            words.add(new Word(word, Form.EXACT, scope));
            if (words.size() > Lexer.MAX_TOKENS) {
                throw RedisException.limit("the phrase has more than " + Lexer.MAX_TOKENS + " words");
            }
        }
        return words.size() > 1 ? new And(words, Proximity.PHRASE) : only(words);
    }

    private @Nullable Node fieldClause() {
        var names = new ArrayList<>(List.of(tokens.next()));
        if (tokens.peek().kind() == Kind.SYMBOL
                && "=!<>".indexOf(tokens.peek().text().charAt(0)) >= 0) {
            return clauses.comparison(names.get(0));
        }
        while (tokens.accept("|")) {
            names.add(tokens.peek().kind() == Kind.FIELD ? tokens.next() : tokens.plain());
        }
        tokens.expect(":");
        if (names.size() == 1 && tokens.peek().is("{")) {
            return clauses.tags(names.get(0));
        }
        if (names.size() == 1 && tokens.peek().is("[")) {
            return clauses.bracketed(names.get(0));
        }
        var named = new ArrayList<SchemaField>();
        names.forEach(name -> clauses.field(name, Type.TEXT).ifPresent(named::add));
        var outer = scope;
        scope = outer.stream().filter(named::contains).toList();
        var node = isLegacy ? union() : unary();
        scope = outer;
        return node;
    }

    /** The TEXT fields of a schema that can be searched. */
    public static List<SchemaField> textFields(List<SchemaField> fields) {
        return fields.stream()
                .filter(field -> field.type() == Type.TEXT && !field.has(Flag.NOINDEX))
                .toList();
    }

    private static void addIfPresent(List<Node> nodes, @Nullable Node node) {
        if (node != null) {
            nodes.add(node);
        }
    }

    private static @Nullable Node only(List<Node> nodes) {
        return nodes.isEmpty() ? null : nodes.get(0);
    }
}
