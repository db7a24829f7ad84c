/**
 * Redis for the clients of the gRPC and HTTP ports. {@link io.aitta.redis.grpc.RedisCalls} runs commands and stores scripts, and
 * {@code DumpedElements} reads collections for the key browser.
 */
package io.aitta.redis.grpc;
