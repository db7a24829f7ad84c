/**
 * The calls for leases and locks. The partitions decide everything ({@link io.aitta.kv.leases}), so a node keeps nothing that the next node
 * would need, and every call may be repeated on any node.
 *
 * <ul>
 *   <li>{@link io.aitta.api.leases.LeaseService} and {@link io.aitta.api.leases.LockService} check requests, and {@code Inspection} lists.
 *   <li>{@link io.aitta.api.leases.LeaseSteps} renews and ends, {@link io.aitta.api.leases.LockWaiters} waits for a lock, and
 *       {@link io.aitta.api.leases.Expirations} ends what has run out at this node's primaries. These three are deterministic, and reach
 *       the partitions only through a {@link io.aitta.api.leases.LeaseTable}, so the simulator runs them.
 * </ul>
 */
package io.aitta.api.leases;
