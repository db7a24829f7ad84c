package io.aitta.api.admin;

import io.aitta.common.HostPort;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.orchestrator.topology.EpochChange;
import io.aitta.orchestrator.topology.Move;
import io.aitta.orchestrator.topology.NodeInfo;
import io.aitta.orchestrator.topology.NodeOverrides;
import io.aitta.orchestrator.topology.ReplicaInfo;
import io.aitta.orchestrator.topology.TopologyCommand.MoveEnd;
import io.aitta.orchestrator.topology.TopologyEvent;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;

/** Describes the changes of the topology in human-readable sentences. */
final class EventDescriptions {
    private EventDescriptions() {}

    /** The sentences for one epoch, one for each change. An event with several changes has several sentences. */
    static List<String> of(EpochChange change) {
        return change.events().stream().flatMap(event -> of(event).stream()).toList();
    }

    static List<String> of(TopologyEvent event) {
        if (event instanceof TopologyEvent.PrimariesReported reported) {
            return reported.reports().stream()
                    .map(report -> "node " + report.primary().node() + " is primary of " + name(report.partition())
                            + " in term " + report.primary().term().value())
                    .toList();
        }
        if (event instanceof TopologyEvent.MovesBegun begun) {
            return begun.moves().stream().map(EventDescriptions::begun).toList();
        }
        if (event instanceof TopologyEvent.MovesEnded ended) {
            return ended.ends().stream().map(EventDescriptions::ended).toList();
        }
        if (event instanceof TopologyEvent.Promoted promoted) {
            return promoted.promoted().stream()
                    .map(item -> "the replica of " + name(item.partition()) + " on node " + item.primary()
                            + " became a voter")
                    .toList();
        }
        if (event instanceof TopologyEvent.PrimariesPreferred preferred) {
            return preferred.preferences().stream()
                    .map(item -> name(item.partition()) + " prefers node " + item.primary() + " as its primary")
                    .toList();
        }
        if (event instanceof TopologyEvent.RecoveriesDone done) {
            return done.partitions().stream()
                    .map(partition -> name(partition) + " has recovered")
                    .toList();
        }
        return List.of(ofOne(event));
    }

    private static String ofOne(TopologyEvent event) {
        if (event instanceof TopologyEvent.ClusterBootstrapped bootstrapped) {
            return "cluster " + bootstrapped.clusterId() + " was bootstrapped";
        } else if (event instanceof TopologyEvent.NodeRegistered registered) {
            return "node " + described(registered.node()) + " joined";
        } else if (event instanceof TopologyEvent.NodeChanged changed) {
            return "node " + described(changed.node()) + " changed its address, zone or weight";
        } else if (event instanceof TopologyEvent.NodeOverridden overridden) {
            return "node " + overridden.node() + ": " + described(overridden.overrides());
        } else if (event instanceof TopologyEvent.NodeRemoved removed) {
            return "node " + removed.node() + " was removed";
        } else if (event instanceof TopologyEvent.TableCreated created) {
            return "table '" + created.table().name() + "' was created with "
                    + count(created.table().partitions(), "partition") + " of "
                    + count(created.table().replicas(), "replica");
        } else if (event instanceof TopologyEvent.TableAltered altered) {
            return "table '" + altered.name() + "' has new options";
        } else if (event instanceof TopologyEvent.TableDropped dropped) {
            return "table '" + dropped.name() + "' was dropped";
        } else if (event instanceof TopologyEvent.ReplicasSet set) {
            return "table '" + set.table() + "' wants " + count(set.replicas(), "replica") + " of each partition";
        } else if (event instanceof TopologyEvent.LearnersSet set) {
            return "table '" + set.table() + "' wants " + count(set.count(), "learner") + " of each partition in zone '"
                    + set.zone() + "'";
        } else if (event instanceof TopologyEvent.ReplicasWanted wanted) {
            return name(wanted.partition()) + " wants "
                    + (wanted.replicas() == 0 ? "as many replicas as its table" : count(wanted.replicas(), "replica"));
        } else if (event instanceof TopologyEvent.MoveCancelled cancelled) {
            return "migration " + cancelled.id() + " is being cancelled";
        } else if (event instanceof TopologyEvent.BalanceDue balance) {
            return tables(balance.tables()) + (balance.due() ? " due for balancing" : " balanced");
        } else if (event instanceof TopologyEvent.BalancingPaused paused) {
            return paused.paused() ? "balancing was paused" : "balancing was resumed";
        } else if (event instanceof TopologyEvent.PartitionRecovered recovered) {
            return name(recovered.partition()) + " continues with " + nodes(recovered.survivors())
                    + " alone: data that only its other replicas had is lost";
        }
        throw new IllegalArgumentException("an event without a description: " + event);
    }

    private static String begun(Move move) {
        String what = move.role() == ReplicaInfo.Role.LEARNER && move.to().isPresent() ? "a learner" : "a replica";
        String way = move.to().isPresent() && move.from().isPresent()
                ? "moves from node " + move.from().get() + " to node "
                        + move.to().get()
                : move.to()
                        .map(to -> "comes to node " + to)
                        .orElseGet(() -> "leaves node " + move.from().orElseThrow());
        return "migration " + move.id() + " begins: " + what + " of " + name(move.partition()) + " " + way + " ("
                + why(move.cause()) + ")";
    }

    private static String why(Move.Cause cause) {
        return switch (cause) {
            case REPAIR -> "a replica was lost";
            case MANUAL -> "manual";
            case FILL -> "too few replicas";
            case DRAIN -> "its node is drained";
            case EXCESS -> "too many replicas";
            case ZONE -> "for its zone";
            case BALANCE -> "for the balance";
        };
    }

    private static String ended(MoveEnd end) {
        String how =
                switch (end.outcome()) {
                    case DONE -> "is done";
                    case CANCELLED -> "was cancelled";
                    case FAILED -> "failed";
                };
        return "migration " + end.id() + " " + how + (end.message().isEmpty() ? "" : ": " + end.message());
    }

    private static String described(NodeInfo node) {
        return node.id() + " (" + HostPort.of(node.host(), node.grpcPort()) + ", zone '" + node.zone() + "', weight "
                + node.weight() + ")";
    }

    /** Describes all overrides of a node that now apply. The earlier ones are not known here. */
    private static String described(NodeOverrides overrides) {
        var words = new ArrayList<String>();
        if (overrides.lost()) {
            words.add("declared lost");
        } else if (overrides.draining()) {
            words.add("drained"
                    + overrides.replacedBy().map(to -> " to node " + to).orElse(""));
        }
        overrides.weight().ifPresent(weight -> words.add("weight " + weight));
        overrides.zone().ifPresent(zone -> words.add("zone '" + zone + "'"));
        return words.isEmpty() ? "all overrides removed" : String.join(", ", words);
    }

    private static String tables(List<String> tables) {
        String names = tables.stream().map(name -> "'" + name + "'").collect(Collectors.joining(", "));
        return tables.size() == 1 ? "table " + names + " is" : "tables " + names + " are";
    }

    private static String nodes(List<NodeId> nodes) {
        return (nodes.size() == 1 ? "node " : "nodes ")
                + nodes.stream().map(NodeId::value).collect(Collectors.joining(", "));
    }

    private static String name(PartitionId partition) {
        return partition.table() + "/" + partition.partition();
    }

    private static String count(int count, String thing) {
        return count + " " + thing + (count == 1 ? "" : "s");
    }
}
