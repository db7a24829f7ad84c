package io.aitta.raft;

import io.aitta.common.NodeId;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;

/**
 * The members of a replica group. Voters elect the primary and commit entries by majority; learners receive the log but
 * have no vote. The order of the voters is the order in which they stand for election: the first is the preferred
 * primary.
 *
 * @param voters distinct, and disjoint from the learners; empty only in {@link #NONE}
 * @param learners without duplicates
 */
public record Membership(List<NodeId> voters, List<NodeId> learners) {
    /** The membership of a replica that does not know its group yet. */
    public static final Membership NONE = new Membership(List.of(), List.of());

    public Membership {
        voters = List.copyOf(voters);
        learners = List.copyOf(learners);
        var all = new LinkedHashSet<>(voters);
        all.addAll(learners);
        if (all.size() != voters.size() + learners.size()) {
            throw new IllegalArgumentException("a node appears twice in voters " + voters + ", learners " + learners);
        }
    }

    public static Membership ofVoters(NodeId... voters) {
        return new Membership(List.of(voters), List.of());
    }

    public boolean isVoter(NodeId node) {
        return voters.contains(node);
    }

    public boolean isLearner(NodeId node) {
        return learners.contains(node);
    }

    public boolean contains(NodeId node) {
        return isVoter(node) || isLearner(node);
    }

    /** The smallest number of voters that is a majority. */
    public int majority() {
        return voters.size() / 2 + 1;
    }

    /** Voters first, then learners. */
    public List<NodeId> all() {
        var all = new ArrayList<>(voters);
        all.addAll(learners);
        return all;
    }

    public Membership withLearner(NodeId node) {
        var more = new ArrayList<>(learners);
        more.add(node);
        return new Membership(voters, more);
    }

    /** Promotes a learner to voter, and puts it last in the election order. */
    public Membership promoted(NodeId node) {
        var more = new ArrayList<>(voters);
        more.add(node);
        return new Membership(more, without(learners, node));
    }

    public Membership without(NodeId node) {
        return new Membership(without(voters, node), without(learners, node));
    }

    private static List<NodeId> without(List<NodeId> nodes, NodeId node) {
        return nodes.stream().filter(other -> !other.equals(node)).toList();
    }
}
