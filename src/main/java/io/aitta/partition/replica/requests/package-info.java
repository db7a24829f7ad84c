/**
 * What can be asked of a partition, and of which node. Start with
 * {@link io.aitta.partition.replica.requests.PartitionAccess}, the interface that the API layer calls and that
 * {@code partition.routing} implements. Its requests and responses, such as {@code Write} and {@code WriteReply}, are beside it.
 * {@code Placements} says which nodes hold a partition.
 */
package io.aitta.partition.replica.requests;
