/**
 * Communication between nodes, including the exchange of their clocks and free disk space. Start at
 * {@link io.aitta.partition.transport.PeerConnections}, the TCP connections that carry Raft messages, and
 * {@link io.aitta.partition.transport.NodeRpcClient} for requests to other nodes' actors.
 */
package io.aitta.partition.transport;
