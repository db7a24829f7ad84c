/**
 * The binlogs of a node's replicas, in Pekko Persistence. Start with {@link io.aitta.storage.journal.Journal}. It has
 * two engines: {@code SegmentJournal} is behind our own plugins, and {@code SqlJournal} behind Pekko Persistence JDBC.
 */
package io.aitta.storage.journal;
