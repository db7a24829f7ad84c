package io.aitta.topology.rules;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.Message;
import io.aitta.topology.Rejection;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyBuilder;
import io.aitta.topology.TopologyCommand.ByAdmin;
import java.util.Collections;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.BiFunction;

/**
 * The rule of each admin command. A command is a request of admin.proto, as the client sent it, and its rule is the
 * only code that validates it. A rule checks the fields first ({@link Validation#rejectField}), and then whether the
 * topology allows the change. Moves that result from it follow in the background.
 */
public final class AdminRules {
    interface Rule<R extends Message> {
        /** @throws Validation.Rejected if the request is not allowed */
        TopologyBuilder apply(Topology topology, R request, ByAdmin now);
    }

    private static final AdminRules ALL = new AdminRules();

    private final Map<Class<? extends Message>, Rule<Message>> rules = new HashMap<>();

    private AdminRules() {
        TableRules.addTo(this);
        NodeRules.addTo(this);
        MaintenanceRules.addTo(this);
        UserRules.addTo(this);
        MoveRules.addTo(this);
        SplitRules.addTo(this);
        PrimaryRules.addTo(this);
        RegionRules.addTo(this);
        BackupRules.addTo(this);
        LoadRules.addTo(this);
        SettingRules.addTo(this);
        LockRules.addTo(this);
    }

    <R extends Message> void add(Class<R> type, Rule<R> rule) {
        rules.put(type, (topology, request, now) -> rule.apply(topology, type.cast(request), now));
    }

    <R extends Message> void add(Class<R> type, BiFunction<Topology, R, TopologyBuilder> rule) {
        add(type, (topology, request, now) -> rule.apply(topology, request));
    }

    /** The types of the admin requests that have a rule, that is, those that change the topology. */
    public static Set<Class<? extends Message>> types() {
        return Collections.unmodifiableSet(ALL.rules.keySet());
    }

    static TopologyBuilder apply(Topology topology, ByAdmin now) {
        Rule<Message> rule = requireNonNull(ALL.rules.get(now.command().getClass()), "the command has no rule");
        return rule.apply(topology, now.command(), now);
    }

    /**
     * Checks the fields of a command, and returns the rejection if the command is invalid whatever the topology. Any
     * node can report such a rejection without the orchestrator.
     *
     * @param topology the node's own topology. It may be stale, so rejections that depend on it are not returned
     */
    public static Optional<Rejection> invalidField(Topology topology, Message command) {
        try {
            apply(topology, new ByAdmin(command, Set.of()));
            return Optional.empty();
        } catch (Validation.Rejected rejected) {
            return Optional.of(rejected.rejection())
                    .filter(rejection -> rejection.field().isPresent());
        }
    }
}
