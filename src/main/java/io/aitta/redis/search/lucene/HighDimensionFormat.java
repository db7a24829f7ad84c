package io.aitta.redis.search.lucene;

import io.aitta.redis.search.schema.VectorOptions;
import java.io.IOException;
import org.apache.lucene.codecs.KnnVectorsFormat;
import org.apache.lucene.codecs.KnnVectorsReader;
import org.apache.lucene.codecs.KnnVectorsWriter;
import org.apache.lucene.index.SegmentReadState;
import org.apache.lucene.index.SegmentWriteState;

/** One of Lucene's vector formats without its limit of 1,024 dimensions, which applies only to writing. */
class HighDimensionFormat extends KnnVectorsFormat {
    private final KnnVectorsFormat format;

    /** @param name is written to the index files, and selects the format that reads them */
    HighDimensionFormat(String name, KnnVectorsFormat format) {
        super(name);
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
