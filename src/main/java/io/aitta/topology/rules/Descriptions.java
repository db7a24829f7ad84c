package io.aitta.topology.rules;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.proto.v1.MoveCause;
import io.aitta.topology.Move;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.TopologyCommand.MoveEnd;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;

/** Phrases for the sentences of the topology's history. */
final class Descriptions {
    private Descriptions() {}

    static String begun(Move move) {
        String what = move.role() == ReplicaInfo.Role.LEARNER && move.to().isPresent() ? "a learner" : "a replica";
        String way = move.to().isPresent() && move.from().isPresent()
                ? "moves from node " + move.from().get() + " to node "
                        + move.to().get()
                : move.to()
                        .map(to -> "comes to node " + to)
                        .orElseGet(() -> "leaves node " + move.from().orElseThrow());
        return "migration " + move.id() + " begins: " + what + " of " + of(move.partition()) + " " + way + " ("
                + why(move.cause()) + ")" + (move.promotes() ? "; the learner there becomes a voter" : "")
                + (move.demotes() ? "; the former voter stays as a learner" : "");
    }

    /** The end of a sentence; empty if there is no reason. */
    static String because(String reason) {
        return reason.isEmpty() ? "" : ", because " + reason;
    }

    private static String why(MoveCause cause) {
        return switch (cause) {
            case MOVE_CAUSE_REPAIR -> "a replica was lost";
            case MOVE_CAUSE_MANUAL -> "manual";
            case MOVE_CAUSE_FILL -> "too few replicas";
            case MOVE_CAUSE_DRAIN -> "its node is drained";
            case MOVE_CAUSE_EXCESS -> "too many replicas";
            case MOVE_CAUSE_ZONE -> "for its zone";
            case MOVE_CAUSE_BALANCE -> "for the balance";
            case MOVE_CAUSE_UNSPECIFIED, UNRECOGNIZED -> throw new IllegalArgumentException("a move without a cause");
        };
    }

    static String ended(MoveEnd end) {
        String how = switch (end.outcome()) {
            case DONE -> "is done";
            case CANCELLED -> "was cancelled";
            case FAILED -> "failed";
        };
        return "migration " + end.id() + " " + how + (end.message().isEmpty() ? "" : ": " + end.message());
    }

    static String of(NodeInfo node) {
        return node.id() + " (" + node.message().getGrpcEndpoint() + ", zone '" + node.zone() + "', weight "
                + node.weight() + ")";
    }

    static String overrides(NodeInfo node) {
        var words = new ArrayList<String>();
        if (node.isDeclaredLost()) {
            words.add("declared lost");
        } else if (node.draining()) {
            words.add("drained" + node.replacedBy().map(to -> " to node " + to).orElse(""));
        }
        if (node.record().getWeightOverridden()) {
            words.add("weight " + node.weight());
        }
        if (node.record().getZoneOverridden()) {
            words.add("zone '" + node.zone() + "'");
        }
        return words.isEmpty() ? "all overrides removed" : String.join(", ", words);
    }

    static String tables(List<String> tables) {
        String names = tables.stream().map(name -> "'" + name + "'").collect(Collectors.joining(", "));
        return tables.size() == 1 ? "table " + names + " is" : "tables " + names + " are";
    }

    static String nodes(List<NodeId> nodes) {
        return (nodes.size() == 1 ? "node " : "nodes ")
                + nodes.stream().map(NodeId::value).collect(Collectors.joining(", "));
    }

    static String of(PartitionId partition) {
        return partition.label();
    }

    static String count(int count, String thing) {
        return count + " " + thing + (count == 1 ? "" : "s");
    }
}
