/**
 * The service {@code Locking}: locks and elections, built from transactions, expiry and change requests. The replicas do not know
 * what a lock is, and a node keeps nothing that the next node would need. Start at {@link io.aitta.api.locks.LockWaiters}.
 *
 * <p><b>Safety rests on one key</b>, which has the holder's claim ({@code LockKeys}). A claim is written only over a missing key,
 * over the same claim, or over a version that the node has seen unchanged for the whole lease, on its own monotonic clock. The Java
 * client of release 0.5.0 follows the same rule with the same text, so old and new clients exclude each other.
 *
 * <p><b>Fairness rests on a second key</b>, to which the nodes append their changes of the queue ({@code WaitingLine}). Appends do not
 * conflict, so the order of arrival is that of the log. A lost or wrong queue can cost a waiter its place, but never grants a held lock.
 */
package io.aitta.api.locks;
