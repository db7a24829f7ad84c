package io.aitta.redis.search.lucene;

import org.apache.lucene.codecs.hnsw.FlatVectorScorerUtil;
import org.apache.lucene.codecs.lucene99.Lucene99FlatVectorsFormat;

/**
 * Vectors without a graph, for FLAT fields. Lucene has the format, but does not register it, so that it could not read
 * it back. This class is registered in META-INF/services, and its name is in the index files.
 */
public final class FlatVectors extends HighDimensionFormat {
    public FlatVectors() {
        super("AittaFlatVectors", new Lucene99FlatVectorsFormat(FlatVectorScorerUtil.getLucene99FlatVectorsScorer()));
    }
}
