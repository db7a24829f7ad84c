/**
 * The client's gRPC transport: connections, streaming sessions and error conversion. Start with
 * {@link io.aitta.client.transport.Transport}. This is not public API: only {@code io.aitta.client} may use it, and it
 * can change with every release.
 *
 * <h2>Where things are decided</h2>
 *
 * <ul>
 *   <li>When a client replaces a connection: {@code CallConnection}, {@code StreamConnection}.
 * </ul>
 */
package io.aitta.client.transport;
