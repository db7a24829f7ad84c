/**
 * What the Redis port and the replication port add to Netty. Start with {@link io.aitta.common.netty.RoundEventLoop}.
 */
package io.aitta.common.netty;
