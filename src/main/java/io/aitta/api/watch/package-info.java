/**
 * Watches, which stream changes to clients, and partition reads for backups, which use the same events.
 *
 * <p>Start reading at {@link io.aitta.api.watch.WatchService}, then {@link io.aitta.api.watch.WatchStage}.
 *
 * <p>Watches and incremental backups read the applied entries of any replica's binlog ({@code ChangeLog}): the newest
 * from memory, others from the journal. The binlog is retained by size and by age, and {@code History} is its sparse
 * index. A snapshot transfer brings the retained entries along, as events that Raft ignores, so a token outlives the
 * replicas that issued it. Each node has one {@code ChangeTail} for each partition that is watched there, whatever the
 * number of watchers. It long-polls the nearest replica that gets new entries, and each poll is routed anew, which
 * covers failovers and moves. A token has a partition and a log index for each range of slots ({@code WatchPosition}).
 * A watch learns of a split from the parent's log, and follows the child from that index; so do backups. If a node
 * reaches no replica that gets new entries, it fails its watches after 10 s, and clients resume at another node.
 */
package io.aitta.api.watch;
