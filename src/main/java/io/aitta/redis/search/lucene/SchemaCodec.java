package io.aitta.redis.search.lucene;

import io.aitta.redis.search.fields.Fields;
import io.aitta.redis.search.schema.Schema;
import io.aitta.redis.search.schema.SchemaField;
import io.aitta.redis.search.schema.VectorOptions;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.lucene.codecs.KnnVectorsFormat;
import org.apache.lucene.codecs.lucene104.Lucene104Codec;
import org.apache.lucene.codecs.lucene99.Lucene99HnswVectorsFormat;

/** Lucene's default codec, with the algorithm and the parameters that a schema has for each vector field. */
public final class SchemaCodec extends Lucene104Codec {
    private static final KnnVectorsFormat FLAT = new FlatVectors();

    private final Map<String, KnnVectorsFormat> graphs = new HashMap<>();

    public SchemaCodec(Schema schema) {
        // Lucene writes four files, each with a buffer, for each instance of a format.
        var formats = new HashMap<List<Integer>, KnnVectorsFormat>();
        for (var field : schema.fields()) {
            if (field.type() == SchemaField.Type.VECTOR && field.vector().algorithm() == VectorOptions.Algorithm.HNSW) {
                var options = field.vector();
                var format = formats.computeIfAbsent(
                        List.of(options.maxConnections(), options.efConstruction()), _ -> hnsw(options));
                graphs.put(Fields.value(field), format);
            }
        }
    }

    private static KnnVectorsFormat hnsw(VectorOptions options) {
        var format = new Lucene99HnswVectorsFormat(options.maxConnections(), options.efConstruction());
        return new HighDimensionFormat(format.getName(), format);
    }

    @Override
    public KnnVectorsFormat getKnnVectorsFormatForField(String field) {
        return graphs.getOrDefault(field, FLAT);
    }
}
