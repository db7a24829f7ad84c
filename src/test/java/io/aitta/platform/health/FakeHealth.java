package io.aitta.platform.health;

import io.aitta.common.NodeId;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Predicate;

/** A cluster whose members and faults are set by a test. */
public class FakeHealth implements ClusterHealth {
    private final List<Runnable> listeners = new CopyOnWriteArrayList<>();
    public final Map<NodeId, Fault> faults = new ConcurrentHashMap<>();
    public final Set<NodeId> starved = ConcurrentHashMap.newKeySet();
    private final List<Member> members = new CopyOnWriteArrayList<>();
    private final Set<NodeId> alwaysConnected = ConcurrentHashMap.newKeySet();

    /** A cluster in which the nodes are up that {@code isUp} accepts at the time. */
    public static FakeHealth where(Predicate<NodeId> isUp) {
        return new FakeHealth() {
            @Override
            public NodeState of(NodeId node) {
                return isUp.test(node) ? NodeState.UP : NodeState.UNREACHABLE;
            }
        };
    }

    /** Adds a member, which is younger than all members before it. */
    public FakeHealth with(String node, NodeState state) {
        return with(node, addressOf(node), state);
    }

    public FakeHealth with(String node, String address, NodeState state) {
        members.removeIf(member -> member.address().equals(address));
        members.add(new Member(new NodeId(node), 1, address, 7404, state, members.size(), true));
        return this;
    }

    /** Makes a member unreachable for Pekko, but leaves it connected. */
    public FakeHealth withClosedClusterPort(String node) {
        alwaysConnected.add(new NodeId(node));
        return with(node, NodeState.UNREACHABLE);
    }

    /** Adds a member that has not completed joining. */
    public FakeHealth withJoining(String node) {
        members.add(new Member(new NodeId(node), 1, addressOf(node), 7404, NodeState.UP, members.size(), false));
        return this;
    }

    public FakeHealth without(String address) {
        members.removeIf(member -> member.address().equals(address));
        return this;
    }

    @Override
    public boolean isStarved(NodeId node) {
        return starved.contains(node);
    }

    public static String addressOf(String node) {
        return "pekko://aitta@" + node + ":7401";
    }

    @Override
    public Collection<Member> members() {
        return members;
    }

    @Override
    public NodeState of(NodeId node) {
        return members().stream()
                .filter(member -> member.node().equals(node))
                .map(Member::state)
                .min(Comparator.naturalOrder())
                .orElse(NodeState.DOWN);
    }

    @Override
    public Optional<Fault> faultOf(NodeId node) {
        return Optional.ofNullable(faults.get(node));
    }

    @Override
    public boolean isConnected(NodeId node) {
        return (of(node) == NodeState.UP || alwaysConnected.contains(node)) && !hasHungDisk(node);
    }

    @Override
    public Optional<String> addressOf(NodeId node) {
        return Optional.empty();
    }

    @Override
    public AutoCloseable subscribe(Runnable listener) {
        listeners.add(listener);
        return () -> listeners.remove(listener);
    }

    public void notifyListeners() {
        listeners.forEach(Runnable::run);
    }
}
