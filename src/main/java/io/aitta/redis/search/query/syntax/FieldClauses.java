package io.aitta.redis.search.query.syntax;

import com.google.protobuf.ByteString;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.search.query.syntax.Node.Constant;
import io.aitta.redis.search.query.syntax.Node.Form;
import io.aitta.redis.search.query.syntax.Node.Range;
import io.aitta.redis.search.query.syntax.Token.Kind;
import io.aitta.redis.search.schema.SchemaField;
import io.aitta.redis.search.schema.SchemaField.Flag;
import io.aitta.redis.search.schema.SchemaField.Type;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/** Parses the parts of a query that concern one TAG, NUMERIC, GEO or VECTOR field. */
final class FieldClauses {

    private static final double INFINITY = Double.POSITIVE_INFINITY;
    private static final ByteString SPACE = ByteString.copyFromUtf8(" ");

    private final Tokens tokens;
    private final QueryContext context;

    FieldClauses(Tokens tokens, QueryContext context) {
        this.tokens = tokens;
        this.context = context;
    }

    /** In dialect 1, as in Redis, an unknown field matches nothing, and is no error. */
    Optional<SchemaField> field(Token name, Type type) {
        boolean isUnknown = context.schema()
                .field(tokens.text(name))
                .filter(field -> field.type() == type)
                .isEmpty();
        return isUnknown && context.dialect() == 1 ? Optional.empty() : Optional.of(tokens.field(name, type));
    }

    /** Parses <code>{a | b c | d*}</code>. */
    Node tags(Token name) {
        var field = field(name, Type.TAG);
        var tags = new ArrayList<Node>();
        tokens.expect("{");
        do {
            var form = tokens.peek().form();
            var text = tag();
            field.ifPresent(known -> tags.add(new Node.Tag(known, text, form)));
            if (text.isEmpty()) {
                requireEmptyIndexed(field.stream().toList());
            }
        } while (tokens.accept("|"));
        tokens.expect("}");
        return tags.isEmpty() ? Constant.NONE : tags.size() == 1 ? tags.get(0) : new Node.Or(tags);
    }

    /** Several words are one tag, with a space between them. */
    private ByteString tag() {
        if (tokens.peek().kind() == Kind.QUOTED || tokens.peek().form() != Form.EXACT) {
            return tokens.term(tokens.next());
        }
        var text = tokens.term(tokens.plain());
        while (tokens.peek().isPlain()) {
            text = text.concat(SPACE).concat(tokens.term(tokens.next()));
        }
        return text;
    }

    static void requireEmptyIndexed(List<SchemaField> fields) {
        if (!fields.isEmpty() && fields.stream().noneMatch(field -> field.has(Flag.INDEXEMPTY))) {
            throw new RedisException(
                    "Use `INDEXEMPTY` in field creation in order to index and query for empty strings");
        }
    }

    /** Parses a numeric range, a circle or a vector range. */
    Node bracketed(Token name) {
        tokens.expect("[");
        if (context.dialect() > 1 && tokens.peek().isKeyword("VECTOR_RANGE")) {
            return vectorRange(tokens.field(name, Type.VECTOR));
        }
        var first = bound();
        if (context.dialect() > 1 && !first.isExclusive() && tokens.accept("]")) {
            return new Range(tokens.field(name, Type.NUMERIC), first.value(), first.value());
        }
        var second = bound();
        if (tokens.accept("]")) {
            return field(name, Type.NUMERIC)
                    .map(field -> Bound.range(field, first, second))
                    .orElse(Constant.NONE);
        }
        double radius = tokens.number();
        String unit = tokens.text(tokens.plain());
        tokens.expect("]");
        return field(name, Type.GEO)
                .<Node>map(field -> Circles.of(field, first.value(), second.value(), radius, unit))
                .orElse(Constant.NONE);
    }

    private Bound bound() {
        boolean isExclusive = tokens.accept("(");
        if (tokens.peek().isParameter() && tokens.text(tokens.peek()).startsWith("(")) {
            return Bound.parse(tokens.text(tokens.next()));
        }
        return new Bound(tokens.number(), isExclusive);
    }

    /** Parses what follows the field in {@code @price>=10}. */
    Node comparison(Token name) {
        var field = tokens.field(name, Type.NUMERIC);
        var operator = tokens.next();
        double value = tokens.number();
        var bound = new Bound(value, operator.text().length() == 1);
        return switch (operator.text()) {
            case "==" -> new Range(field, value, value);
            case "!=" -> new Node.Not(new Range(field, value, value));
            case ">", ">=" -> Bound.range(field, bound, new Bound(INFINITY, false));
            case "<", "<=" -> Bound.range(field, new Bound(-INFINITY, false), bound);
            default -> throw tokens.error("Syntax error", operator);
        };
    }

    /** Parses {@code ismissing(@field)}. */
    Node missing() {
        tokens.next();
        tokens.expect("(");
        var name = tokens.expect(Kind.FIELD);
        tokens.expect(")");
        var field = context.schema().field(tokens.text(name)).orElseThrow(() -> tokens.error("Unknown field", name));
        if (!field.has(Flag.INDEXMISSING)) {
            throw new RedisException(
                    "'ismissing' requires field '" + field.name() + "' to be defined with 'INDEXMISSING'");
        }
        return new Node.Missing(field);
    }

    private Node vectorRange(SchemaField field) {
        tokens.next();
        double radius = tokens.number();
        if (radius < 0) {
            throw new RedisException("Error parsing vector similarity query: negative radius ("
                    + Decimals.format(radius) + ") given in a range query");
        }
        var vector = vector(field);
        tokens.expect("]");
        return new Node.VectorRange(field, vector, radius, null);
    }

    /** Parses {@code [KNN 10 @field $vector EF_RUNTIME 40 AS distance]}, and the attributes that may follow. */
    Node nearest(Node filter) {
        tokens.expect("[");
        if (!tokens.peek().isKeyword("KNN")) {
            throw tokens.syntaxError();
        }
        tokens.next();
        var countToken = tokens.peek();
        double count = tokens.number();
        if (count < 0 || count != Math.rint(count)) {
            throw tokens.error("Syntax error", countToken);
        }
        var field = tokens.field(tokens.expect(Kind.FIELD), Type.VECTOR);
        var vector = vector(field);
        var attributes = new Attributes();
        while (!tokens.accept("]")) {
            var name = tokens.plain();
            attributes.put(name.isKeyword("AS") ? Attributes.DISTANCE : name.text(), tokens.text(tokens.plain()));
        }
        if (tokens.peek().is("=>")) {
            attributes.read(tokens);
        }
        return attributes.nearest(filter, field, vector, (int) count);
    }

    private ByteString vector(SchemaField field) {
        if (!tokens.peek().isParameter()) {
            throw tokens.syntaxError();
        }
        var blob = tokens.value(tokens.plain());
        if (blob.size() != field.vector().blobBytes()) {
            throw new RedisException("Error parsing vector similarity query: query vector blob size (" + blob.size()
                    + ") does not match index's expected size ("
                    + field.vector().blobBytes() + ").");
        }
        return blob;
    }
}
