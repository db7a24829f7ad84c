/**
 * Watches, which stream changes to clients, and partition reads for backups, which use the same events.
 *
 * <p>Start reading at {@link io.aitta.api.watch.WatchService}, then {@link io.aitta.api.watch.WatchStage}.
 *
 * <p>Watches and incremental backups read the applied entries of any replica's binlog ({@code ChangeLog}): the newest
 * from memory, older ones from the journal. The binlog is retained by size and by age, and {@code History} is its
 * sparse index. A snapshot transfer also copies the retained entries, as events that Raft ignores, so a watch token
 * stays valid after the replicas that issued it are replaced.
 *
 * <p>Each node has one {@code ChangeTail} for each partition that is watched there, whatever the number of watchers.
 * The tail long-polls the nearest replica that receives new entries. Each poll is routed anew, which handles failovers
 * and moves. If a node reaches no such replica for 10 s, it fails its watches, and clients resume at another node.
 *
 * <p>A watch without a token asks the primaries where it begins ({@code WatchStart}).
 *
 * <p>A token has a partition and a log index for each range of slots ({@code WatchPosition}). A watch learns of a split
 * from the parent's log, and follows the child from that index; so do backups. A snapshot has such positions too, so
 * {@code Listings} can scan at it and then watch from it. If the snapshot is lost, {@code UnchangedKeys} tells whether a
 * later one can serve the rest of the listing.
 *
 * <p>Every 5 s, a watch reads from the tails how far the logs have nothing for it, and sends that as its token. This
 * takes no message to a tail or a replica.
 *
 * <p>{@code OpenWatches} lists the node's watches for operators, and measures their lag only when it is asked.
 */
package io.aitta.api.watch;
