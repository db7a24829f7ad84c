/**
 * How requests reach a replica. Start with {@link io.aitta.partition.replica.requests.PartitionAccess}, the interface
 * that the API layer calls and that {@code partition.routing} implements. {@code RequestTransport} carries requests to
 * the replicas of other nodes, in the encodings of {@code RequestCodec} and {@code ResponseCodec}.
 */
package io.aitta.partition.replica.requests;
