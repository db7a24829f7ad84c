package io.aitta.search.lucene;

import io.aitta.kv.indexes.Schema;
import io.aitta.kv.indexes.SchemaField;
import io.aitta.kv.indexes.VectorOptions;
import io.aitta.search.fields.Fields;
import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.lucene.codecs.KnnVectorsFormat;
import org.apache.lucene.codecs.KnnVectorsReader;
import org.apache.lucene.codecs.KnnVectorsWriter;
import org.apache.lucene.codecs.lucene912.Lucene912Codec;
import org.apache.lucene.codecs.lucene99.Lucene99HnswVectorsFormat;
import org.apache.lucene.index.SegmentReadState;
import org.apache.lucene.index.SegmentWriteState;

/** Lucene's default codec, with the algorithm and the parameters that a schema has for each vector field. */
public final class SchemaCodec extends Lucene912Codec {

    /** Lucene's HNSW format without its limit of 1,024 dimensions, which applies only to writing. */
    private static final class Hnsw extends KnnVectorsFormat {
        private final KnnVectorsFormat format;

        Hnsw(KnnVectorsFormat format) {
            super(format.getName());
            this.format = format;
        }

        @Override
        public KnnVectorsWriter fieldsWriter(SegmentWriteState state) throws IOException {
            return format.fieldsWriter(state);
        }

        @Override
        public KnnVectorsReader fieldsReader(SegmentReadState state) throws IOException {
            return format.fieldsReader(state);
        }

        @Override
        public int getMaxDimensions(String field) {
            return VectorOptions.MAX_DIMENSIONS;
        }
    }

    private static final KnnVectorsFormat FLAT = new FlatVectors();

    private final Map<String, KnnVectorsFormat> graphs = new HashMap<>();

    public SchemaCodec(Schema schema) {
        // Lucene writes four files, each with a buffer, for each instance of a format.
        var formats = new HashMap<List<Integer>, KnnVectorsFormat>();
        for (var field : schema.fields()) {
            if (field.type() == SchemaField.Type.VECTOR && field.vector().algorithm() == VectorOptions.Algorithm.HNSW) {
                var options = field.vector();
                var format = formats.computeIfAbsent(
                        List.of(options.maxConnections(), options.efConstruction()),
                        unused -> new Hnsw(
                                new Lucene99HnswVectorsFormat(options.maxConnections(), options.efConstruction())));
                graphs.put(Fields.value(field), format);
            }
        }
    }

    @Override
    public KnnVectorsFormat getKnnVectorsFormatForField(String field) {
        return graphs.getOrDefault(field, FLAT);
    }
}
