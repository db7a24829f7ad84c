package io.aitta.redis.search.query.syntax;

import com.google.protobuf.ByteString;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.search.schema.Schema;
import io.aitta.redis.search.schema.SchemaField;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.LongConsumer;

/**
 * What the meaning of a query depends on, besides its text.
 *
 * @param textFields where a word without a field is searched
 * @param stems false for VERBATIM
 * @param memory is told the bytes of each token and of each use of a parameter, and throws if they are too many
 */
public record QueryContext(
        Schema schema,
        int dialect,
        Map<String, ByteString> parameters,
        List<SchemaField> textFields,
        Set<String> stopWords,
        boolean stems,
        LongConsumer memory) {

    ByteString parameter(String name) {
        var value = parameters.get(name);
        if (value == null) {
            throw new RedisException("No such parameter `" + name + "`");
        }
        memory.accept(2L * value.size());
        return value;
    }
}
