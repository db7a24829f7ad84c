package io.aitta.partition.transport;

import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.common.NodeId;
import io.aitta.proto.record.v1.DataMessage;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.BiConsumer;

/** One node's end of a network that the test runs. Messages are copied as bytes. */
public final class FakeTransport implements DataTransport {
    /** Gets what is sent. */
    public volatile BiConsumer<NodeId, DataMessage> network = (to, message) -> {};

    /** Whether offers are rejected. */
    public volatile boolean isFull;

    private final NodeId self;
    private final long process;
    private final List<Listener> listeners = new CopyOnWriteArrayList<>();

    public FakeTransport(NodeId self, long process) {
        this.self = self;
        this.process = process;
    }

    /** Lets two ends deliver to each other at once. */
    public static void connect(FakeTransport one, FakeTransport other) {
        one.network = (to, message) -> other.receive(one.self, message);
        other.network = (to, message) -> one.receive(other.self, message);
    }

    public void receive(NodeId from, DataMessage message) {
        try {
            var copy = DataMessage.parseFrom(message.toByteArray());
            listeners.forEach(listener -> listener.receive(from, copy));
        } catch (InvalidProtocolBufferException e) {
            throw new AssertionError(e);
        }
    }

    public void loseConnectionTo(NodeId node) {
        listeners.forEach(listener -> listener.connectionLost(node));
    }

    @Override
    public NodeId self() {
        return self;
    }

    @Override
    public long process() {
        return process;
    }

    @Override
    public void listen(Listener listener) {
        listeners.add(listener);
    }

    @Override
    public boolean offer(NodeId to, DataMessage message) {
        if (isFull) {
            return false;
        }
        send(to, message);
        return true;
    }

    @Override
    public void send(NodeId to, DataMessage message) {
        network.accept(to, message);
    }

    @Override
    public void executeForRequestOf(NodeId node, Runnable task) {
        task.run();
    }
}
