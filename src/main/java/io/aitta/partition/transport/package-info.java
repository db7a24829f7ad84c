/**
 * Communication between nodes, including the exchange of their clocks and free disk space. Start at
 * {@link io.aitta.partition.transport.PeerConnections}, the TCP connections that carry Raft messages, and
 * {@link io.aitta.partition.transport.NodeRpcClient} for requests to other nodes' actors.
 *
 * <p>Three kinds of TCP connections use the replication port ({@code PeerConnections}). All carry protobuf,
 * in the frames of a {@code PeerSocket}, on a fixed number of Netty event loops ({@code PeerSockets}).
 *
 * <ul>
 *   <li><b>Replication</b>, one in each direction: Raft's messages and the heartbeats.
 *   <li><b>Requests</b>: forwarded requests, responses and broadcasts of up to 64 KiB.
 *   <li><b>Bulk</b>: larger messages of those kinds, the chunks of snapshots, and log entries above 1 MiB.
 * </ul>
 *
 * <p>The last two are the {@code DataTransport}, which {@code RequestTransport}, {@code SnapshotTransport} and
 * {@code Broadcaster} use. Pekko's remoting carries no keys or values, except the position of a Redis cursor.
 *
 * <ul>
 *   <li><b>A message has any size</b>, up to a quarter of the receiver's heap. The receiver charges its length before
 *       it allocates ({@code ChannelMemory}), and stops reading while the replicas' threads are behind.
 *   <li><b>Queues are bounded.</b> If too many bytes are queued for sending, requests and the results of reads are
 *       rejected with {@code OVERLOADED}.
 *   <li><b>The transport resends nothing.</b> Both nodes learn that a connection is lost ({@code DataConnection}).
 *       Lanes then send their batches again at once, reads are repeated, and subscribers learn of the gap. A response
 *       goes directly to the request's origin; if a request is lost after it was forwarded again, it fails at its
 *       deadline.
 * </ul>
 *
 * <h2>Where things are decided</h2>
 *
 * <ul>
 *   <li>Which connection a message between nodes takes, and how many may wait: {@code DataConnections},
 *       {@code ChannelMemory}, {@code SendQueues}.
 *   <li>Which connections a port keeps: {@code ConnectionGate}. Which frames the cluster port accepts: {@code ClusterFrames}.
 *   <li>How far away another node is: {@code RoundTrips}.
 * </ul>
 */
package io.aitta.partition.transport;
