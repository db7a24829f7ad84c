/**
 * How requests reach the replicas of other nodes. {@link io.aitta.partition.replica.remote.RequestTransport} carries
 * them, in the encodings of {@code RequestCodec} and {@code ResponseCodec}.
 */
package io.aitta.partition.replica.remote;
