/**
 * Leases, of keys and of locks. The time of each is a {@code LeaseRecord} in {@code _meta}: a renewal gives the record a new version, and the
 * {@link io.aitta.api.locks.LeaseReaper} ends a lease whose record has kept one version for too long. A node keeps nothing that the next node would need.
 *
 * <h2>Leases of keys</h2>
 *
 * <p>Start at {@link io.aitta.api.locks.KeyLeases}. The list of a lease's keys is data in their table ({@link io.aitta.kv.LeaseMembers}), so
 * splits, moves, merges and backups carry it like any other. A write that attaches a key also writes that list, and so goes through the
 * coordinator unless both are in one partition. It therefore comes either before the end of the lease, which then finds the key, or after
 * it, and is rejected. The record is removed last, so a lease that has keys has a record. Only a load or a forced recovery can break that,
 * after which {@link io.aitta.api.locks.ReaperService} repairs it.
 *
 * <h2>Locks</h2>
 *
 * <p>The service {@code Locking} has locks and elections, built from transactions and change requests. The replicas do not know
 * what a lock is. Start at {@link io.aitta.api.locks.LockWaiters}.
 *
 * <p><b>Safety rests on the lease record</b>, a key in {@code _meta} with the holder's claim ({@code Leases}). It is written before
 * a grant and at each renewal. It is removed or replaced only by its holder, or by a node that has seen its version unchanged for the
 * whole lease, on its own monotonic clock. No key of a lock has a time to live, so no wall clock matters. And whatever
 * happens to the table, from a deleted key to a restore, can end a holder's renewals, but cannot free its lock.
 *
 * <p><b>The lock's own key</b> has the claim too ({@code LockKeys}). Its version is the fencing token, transactions can compare it, and
 * its changes wake the waiters. A claim that was stored before cluster version 7 has a time to live and no lease record, so the
 * same rule applies to this key instead.
 *
 * <p><b>Fairness rests on a third key</b>, to which the nodes append their changes of the queue ({@code WaitingLine}). Appends do not
 * conflict, so the order of arrival is that of the log. A lost or wrong queue can cost a waiter its place, but never grants a held lock.
 */
package io.aitta.api.locks;
