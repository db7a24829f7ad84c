/**
 * Search indexes on disk, with Lucene. {@code LuceneFiles} is the directory of one replica, and {@code LuceneDocuments}
 * one index in it. The files are derived data: any of them may be deleted while the node is stopped.
 *
 * <pre>
 *   search/PARTITION/checkpoint    where the indexer continues
 *   search/PARTITION/ID/           a Lucene index, whose commit has an {@code IndexCommit}
 * </pre>
 */
package io.aitta.redis.search.lucene;
