/**
 * Leases, and the locks of the service {@code Locking}. Those are called <b>mutexes</b> here, because a partition also has the locks
 * of its table's coordinator.
 *
 * <p>A lease or a mutex is one row of its table, at a {@linkplain io.aitta.kv.rows.LeaseKeys reserved key}, so splits, moves, merges
 * and backups carry it like any other. Its deadline is only in the memory of that partition's primary. Start at
 * {@link io.aitta.kv.leases.LeaseTimers}, which says why that is safe.
 *
 * <ul>
 *   <li>Writes: {@code LeaseWrites} over {@code LeaseMembers}, and {@code MutexWrites} over {@code MutexRow}.
 *   <li>Renewals and listings are reads: {@code LeaseReads}.
 *   <li>The timers of a new primary: {@code StoredTimers}.
 *   <li>The calls of clients, and the end of what has run out: the package {@code io.aitta.api.leases}.
 *   <li>After a drop, a restore or a forced recovery: {@code io.aitta.topology.LockPauses}.
 * </ul>
 */
package io.aitta.kv.leases;
