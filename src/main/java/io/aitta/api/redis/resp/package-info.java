/**
 * RESP, the wire format of Redis. Start with {@link io.aitta.api.redis.resp.RequestReader}, which splits a client's
 * bytes into requests, and {@link io.aitta.api.redis.resp.ReplyWriter}, which encodes replies in RESP2 or RESP3.
 */
package io.aitta.api.redis.resp;
