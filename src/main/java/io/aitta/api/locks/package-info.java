/**
 * The service {@code Locking}: locks and elections, built from transactions and change requests. The replicas do not know
 * what a lock is, and a node keeps nothing that the next node would need. Start at {@link io.aitta.api.locks.LockWaiters}.
 *
 * <p><b>Safety rests on the lease record</b>, a key in {@code _meta} with the holder's claim ({@code Leases}). It is written before
 * a grant and at each renewal. It is removed or replaced only by its holder, or by a node that has seen its version unchanged for the
 * whole lease, on its own monotonic clock. No key of a lock has a time to live, so no wall clock matters. And whatever
 * happens to the table, from a deleted key to a restore, can end a holder's renewals, but cannot free its lock.
 *
 * <p><b>The lock's own key</b> has the claim too ({@code LockKeys}). Its version is the fencing token, transactions can compare it, and
 * its changes wake the waiters. Before cluster version 7 there are no lease records, and the same rule applies to this key instead.
 * Such a claim is recognized by its time to live, and is respected at any cluster version.
 *
 * <p><b>Fairness rests on a third key</b>, to which the nodes append their changes of the queue ({@code WaitingLine}). Appends do not
 * conflict, so the order of arrival is that of the log. A lost or wrong queue can cost a waiter its place, but never grants a held lock.
 */
package io.aitta.api.locks;
