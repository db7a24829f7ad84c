package io.aitta.redis.search.query;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.protobuf.ByteString;
import io.aitta.kv.MemoryRedis;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.Arguments;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.search.MemoryIndex;
import io.aitta.redis.search.fields.IndexView;
import io.aitta.redis.search.fields.QueryBudget;
import io.aitta.redis.search.schema.Schema;
import io.aitta.redis.search.schema.SchemaParser;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.function.Supplier;
import java.util.stream.Stream;

/** An index over keys in memory. Arguments are texts, numbers, or {@code float[]} for vectors. */
final class SearchFixture {
    final MemoryRedis redis = new MemoryRedis();
    final Schema schema;
    long nanos;
    Searches searches = new Searches(1 << 20, () -> nanos);
    Supplier<QueryBudget> budgets = MemoryIndex::ampleBudget;
    int retainedViews;
    boolean isResp3;
    String table = "default";
    int documentsPerSegment = 3;

    /** Null after a write. */
    private IndexView view;

    /** @param definition the arguments of FT.CREATE after the name */
    SearchFixture(String definition) {
        schema = SchemaParser.parse(definition);
    }

    SearchFixture write(Object... words) {
        words[0] = bytes(words[0]).toStringUtf8().toLowerCase(Locale.ROOT);
        var reply = redis.call(
                Stream.of(words).map(word -> bytes(word).toString(ISO_8859_1)).toArray(String[]::new));
        if (reply instanceof String text && text.startsWith("-")) {
            throw new AssertionError(text);
        }
        view = null;
        return this;
    }

    /** @param options words that are separated by spaces */
    Object search(String query, String options, Object... more) {
        return call("FT.SEARCH", query, options, more);
    }

    Object aggregate(String query, String options, Object... more) {
        return call("FT.AGGREGATE", query, options, more);
    }

    Object tagValues(String field) {
        return call("FT.TAGVALS", field, "");
    }

    /** The keys of the first hundred hits in dialect 2, in the order of the reply. */
    List<Object> keys(String query, Object... more) {
        var reply = search(query, "NOCONTENT LIMIT 0 100 DIALECT 2", more);
        if (!(reply instanceof List<?> list)) {
            throw new AssertionError(query + ": " + reply);
        }
        return new ArrayList<>(list.subList(1, list.size()));
    }

    Object cursor(Object... words) {
        var all = new ArrayList<Object>(List.of("FT.CURSOR"));
        all.addAll(List.of(words));
        return plain(() -> searches.cursor(arguments(all), isResp3, budgets.get(), table));
    }

    private Object call(String command, String query, String options, Object... more) {
        var words = new ArrayList<Object>(List.of(command, "index", query));
        words.addAll(options.isEmpty() ? List.of() : List.of(options.split(" ")));
        words.addAll(List.of(more));
        return plain(() -> run(words));
    }

    RedisReply run(List<Object> words) {
        if (view == null) {
            view = MemoryIndex.of("index", schema, redis, documentsPerSegment);
        }
        return searches.run(arguments(words), view, isResp3, budgets.get(), table, () -> {
            retainedViews++;
            return () -> retainedViews--;
        });
    }

    private static Arguments arguments(List<Object> words) {
        return new Arguments("ft", words.stream().map(SearchFixture::bytes).toList());
    }

    private static ByteString bytes(Object word) {
        if (word instanceof float[] vector) {
            var buffer = ByteBuffer.allocate(Float.BYTES * vector.length).order(ByteOrder.LITTLE_ENDIAN);
            buffer.asFloatBuffer().put(vector);
            return ByteString.copyFrom(buffer);
        }
        return word instanceof ByteString bytes ? bytes : ByteString.copyFrom(word.toString(), UTF_8);
    }

    /** An error is its text after a minus. */
    private static Object plain(Supplier<RedisReply> call) {
        try {
            return plain(call.get());
        } catch (RedisException e) {
            return "-" + e.getMessage();
        }
    }

    private static Object plain(RedisReply reply) {
        return switch (reply.getKind()) {
            case NIL -> null;
            case INTEGER -> reply.getInteger();
            case STATUS, BULK, DOUBLE -> reply.getText().toStringUtf8();
            default ->
                reply.getElementsList().stream().map(SearchFixture::plain).toList();
        };
    }
}
