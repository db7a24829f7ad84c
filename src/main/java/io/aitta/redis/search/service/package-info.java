/**
 * Runs the indexers and the searches of a node, on threads of their own. Start with {@code SearchService}. A replica
 * whose partition has indexes gets a {@code ReplicaIndexer}, which gives the pure {@code Indexer} its snapshots, its log
 * and its time. A node without indexes starts no thread, creates no file and loads no class of Lucene.
 *
 * <p>A search is a strong read, so it is routed to the primary. There it waits for the indexer's next step. That step
 * takes one snapshot of the store for all waiting searches, brings their indexes up to that snapshot, and hands each
 * search a reader and the snapshot. {@code QueryRunner} then runs the search on a query thread.
 */
package io.aitta.redis.search.service;
