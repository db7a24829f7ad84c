/**
 * RESP, the wire format of Redis. Start with {@link io.aitta.redis.port.resp.RequestReader}, which splits a client's
 * bytes into requests, and {@link io.aitta.redis.port.resp.ReplyWriter}, which encodes replies in RESP2 or RESP3.
 */
package io.aitta.redis.port.resp;
