package io.aitta.redis.search.query.syntax;

import com.google.common.base.Ascii;
import com.google.protobuf.ByteString;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.search.query.syntax.Node.Proximity;
import io.aitta.redis.search.schema.SchemaField;
import io.aitta.redis.search.schema.VectorOptions.Algorithm;
import java.util.LinkedHashMap;
import java.util.Map;

/**
 * The attributes of a part of a query, as in <code>(a b)=>{$slop: 1; $weight: 2}</code>. Each is removed when it is
 * applied, and one that remains is an error.
 */
final class Attributes {

    static final String DISTANCE = "yield_distance_as";

    private final Map<String, String> values = new LinkedHashMap<>();

    static Attributes parse(Tokens tokens) {
        var attributes = new Attributes();
        attributes.read(tokens);
        return attributes;
    }

    void read(Tokens tokens) {
        tokens.expect("=>");
        tokens.expect("{");
        while (tokens.peek().isParameter()) {
            String name = tokens.plain().text();
            tokens.expect(":");
            put(name, tokens.text(tokens.plain()));
            if (!tokens.accept(";")) {
                break;
            }
        }
        tokens.expect("}");
    }

    void put(String name, String value) {
        if (values.put(Ascii.toLowerCase(name), value) != null) {
            throw new RedisException("Error parsing query attributes: " + name + " was specified twice");
        }
    }

    Node applyTo(Node node) {
        Node result = node;
        if (values.containsKey("slop") || values.containsKey("inorder")) {
            double slop = number("slop", -1, -1);
            var proximity = new Proximity(slop < 0 ? Proximity.ANY_SLOP : (int) slop, flag("inorder"));
            if (node instanceof Node.And and && !Proximity.PHRASE.equals(and.proximity())) {
                result = new Node.And(and.children(), proximity);
            }
        }
        if (node instanceof Node.VectorRange range) {
            // EPSILON trades accuracy for speed, and a range query here is always exact.
            number("epsilon", Double.MIN_VALUE, 1);
            result = new Node.VectorRange(range.field(), range.vector(), range.radius(), values.remove(DISTANCE));
        }
        if (values.containsKey("weight")) {
            result = new Node.Weighted(result, number("weight", 0, 1));
        }
        if (flag("phonetic")) {
            throw new RedisException("ERR $phonetic is not supported by Aitta: use a fuzzy word, such as %word%");
        }
        requireAllApplied();
        return result;
    }

    Node nearest(Node filter, SchemaField field, ByteString vector, int count) {
        boolean hasGraph = field.vector().algorithm() == Algorithm.HNSW;
        int candidates = hasGraph ? (int) number("ef_runtime", 1, field.vector().efRuntime()) : count;
        // The size of batches does not change the result, and Lucene filters while it searches the graph.
        number("batch_size", 1, 1);
        String policy = values.remove("hybrid_policy");
        boolean scans = "ADHOC_BF".equalsIgnoreCase(policy);
        if (policy != null && !scans && !policy.equalsIgnoreCase("BATCHES")) {
            throw invalid("hybrid_policy", policy);
        }
        String name = values.remove(DISTANCE);
        requireAllApplied();
        String distanceName = name == null ? "__" + field.name() + "_score" : name;
        return new Node.Nearest(filter, field, vector, count, candidates, scans || !hasGraph, distanceName);
    }

    private double number(String name, double min, double otherwise) {
        String text = values.remove(name);
        double number = text == null ? otherwise : Decimals.parse(text);
        if (!(number >= min && Double.isFinite(number))) {
            throw invalid(name, String.valueOf(text));
        }
        return number;
    }

    private boolean flag(String name) {
        String text = values.remove(name);
        return switch (text == null ? "false" : Ascii.toLowerCase(text)) {
            case "true", "1" -> true;
            case "false", "0" -> false;
            default -> throw invalid(name, String.valueOf(text));
        };
    }

    private void requireAllApplied() {
        if (!values.isEmpty()) {
            throw new RedisException(
                    "Invalid attribute " + values.keySet().iterator().next());
        }
    }

    private static RedisException invalid(String name, String value) {
        return new RedisException("Invalid value (" + value + ") for `" + name + "`");
    }
}
