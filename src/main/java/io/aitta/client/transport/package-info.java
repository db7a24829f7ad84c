/**
 * Carries the client's requests to a node, and the answers back. It has the connections and streaming sessions, and converts
 * errors.
 *
 * <p>This is not part of the public API. Only {@code io.aitta.client} may use it, and it can change with every release.
 */
package io.aitta.client.transport;
