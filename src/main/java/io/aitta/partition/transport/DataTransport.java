package io.aitta.partition.transport;

import io.aitta.common.NodeId;
import io.aitta.proto.record.v1.DataMessage;

/**
 * Carries requests, responses, snapshots and broadcasts to other nodes. Thread-safe; no method blocks.
 *
 * <p>A message arrives at most once. It is never lost silently: if a message may have been lost, the sending node's
 * listeners learn that the {@link Listener#connectionLost connection was lost}. Writes arrive in the order in which
 * they were sent. Other messages may be overtaken, because large ones have a connection of their own.
 */
public interface DataTransport {
    /** Called on the threads of the connections. Methods must not block. */
    interface Listener {
        /** Every listener gets every message, and ignores the kinds that are meant for other listeners. */
        void receive(NodeId from, DataMessage message);

        /** Any message sent so far to or from {@code node} may be lost. Later messages use a new connection. */
        void connectionLost(NodeId node);
    }

    NodeId self();

    /** The id of this node's process, which changes with each start of the node. */
    long process();

    /** Adds a listener for as long as the node runs. */
    void listen(Listener listener);

    /**
     * Sends a message whose sender can be told to try again later.
     *
     * @return false if too much is waiting to be sent; the message is then dropped
     */
    boolean offer(NodeId to, DataMessage message);

    /**
     * Sends a message that cannot be repeated cheaply, such as the outcome of a write. It does not compete with
     * {@link #offer offered} ones for memory. If too many such messages are queued for the receiving node, the
     * connection to it is closed.
     */
    void send(NodeId to, DataMessage message);

    /**
     * Runs a task on the thread that receives a node's requests, after the messages that have arrived. This saves
     * waking a thread, both for the task and for a small message that the task sends to that node. If the task is slow,
     * another thread takes over the connections.
     */
    void executeForRequestOf(NodeId node, Runnable task);
}
