package io.aitta.api.admin;

import static java.util.concurrent.CompletableFuture.completedFuture;

import com.google.common.collect.Maps;
import com.google.protobuf.Message;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.common.Exceptions;
import io.aitta.common.NodeId;
import io.aitta.common.OutsideText;
import io.aitta.orchestrator.TopologyView;
import io.aitta.platform.config.ConfigException;
import io.aitta.platform.config.LiveSettings;
import io.aitta.platform.config.SettingKeys;
import io.aitta.platform.security.Authorizer;
import io.aitta.platform.security.Grant;
import io.aitta.proto.record.v1.NodeQuery;
import io.aitta.proto.record.v1.NodeReport;
import io.aitta.proto.v1.ChangeSettingResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ListSettingsRequest;
import io.aitta.proto.v1.ListSettingsResponse;
import io.aitta.proto.v1.ResetSettingRequest;
import io.aitta.proto.v1.SetSettingRequest;
import io.aitta.proto.v1.Setting;
import io.aitta.proto.v1.SettingValue;
import io.aitta.topology.NodeInfo;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Lists the settings of all nodes, and changes those of the cluster: {@code aitta config}. Thread-safe. */
record SettingsService(
        AdminCommandSender commands,
        TopologyView view,
        LiveStateCollector live,
        LiveSettings settings,
        Authorizer access) {
    private static final long POLL_MILLIS = 50;

    /** The longest wait for the nodes to receive a change. */
    private static final long MAX_WAIT_NANOS = TimeUnit.SECONDS.toNanos(3);

    /** The settings in which nodes are expected to differ. */
    private static final Pattern OF_ONE_NODE = Pattern.compile(
            ".*(port|listener|dir|-file|\\.certificate|\\.key)|aitta\\.node\\.(id|host|bind|seeds|zone|weight)|aitta\\.external\\..*");

    CompletionStage<ListSettingsResponse> listSettings(ListSettingsRequest request, Call call) {
        String prefix = request.getPrefix().isEmpty() ? "" : SettingKeys.whole(request.getPrefix());
        var nodes = nodes();
        var query = NodeQuery.newBuilder().setSettings(true).build();
        return live.ofNodes(nodes, query, List.of(), call.deadlineNanos()).thenApply(reports -> {
            var reported = new TreeMap<>(Maps.filterValues(reports.nodes(), report -> report.getSettingsCount() > 0));
            var response = ListSettingsResponse.newBuilder();
            reported.values().stream()
                    .flatMap(report -> report.getSettingsMap().keySet().stream())
                    .distinct()
                    .sorted()
                    .map(key -> setting(key, reported))
                    .filter(setting ->
                            prefix.isEmpty() ? isNotable(setting) : SettingKeys.isWithin(setting.getKey(), prefix))
                    .forEach(response::addSettings);
            if (response.getSettingsCount() == 0 && !reported.isEmpty() && !SettingKeys.mayBeUnset(prefix)) {
                throw ApiException.inField(
                        ErrorReason.BAD_OPTION,
                        "prefix",
                        "there is no setting or section " + OutsideText.name(prefix)
                                + "; the prefix 'aitta' lists all settings");
            }
            nodes.stream()
                    .filter(node -> !reported.containsKey(node))
                    .forEach(node -> response.addSilentNodes(node.value()));
            return response.build();
        });
    }

    private static Setting setting(String key, Map<NodeId, NodeReport> reports) {
        var values = new LinkedHashMap<SettingValue, SettingValue.Builder>();
        reports.forEach((node, report) -> Optional.ofNullable(
                        report.getSettingsMap().get(key))
                .ifPresent(value ->
                        values.computeIfAbsent(value, SettingValue::toBuilder).addNodes(node.value())));
        long distinct = reports.values().stream()
                .map(report ->
                        Optional.ofNullable(report.getSettingsMap().get(key)).map(SettingValue::getValue))
                .distinct()
                .count();
        var setting = Setting.newBuilder()
                .setKey(key)
                .setLive(SettingKeys.isLive(key))
                .setDiffers(distinct > 1);
        values.values().forEach(setting::addValues);
        return setting.build();
    }

    private static boolean isNotable(Setting setting) {
        return setting.getLive()
                || setting.getDiffers()
                        && !OF_ONE_NODE.matcher(setting.getKey()).matches()
                || setting.getValuesList().stream().anyMatch(SettingValue::hasAfterRestart);
    }

    CompletionStage<ChangeSettingResponse> setSetting(SetSettingRequest request, Call call) {
        String key = SettingKeys.whole(request.getKey());
        var command = request.toBuilder().setKey(key).build();
        commands.check(command);
        check("key", () -> settings.requireLive(key));
        check("value", () -> settings.check(key, request.getValue()));
        return change(command, key, call).thenApply(response -> {
            unknownName(key).ifPresent(response::addWarnings);
            return response.build();
        });
    }

    CompletionStage<ChangeSettingResponse> resetSetting(ResetSettingRequest request, Call call) {
        String key = SettingKeys.whole(request.getKey());
        var command = request.toBuilder().setKey(key).build();
        commands.check(command);
        boolean wasSet = view.current().settings().containsKey(key);
        if (!wasSet) {
            check("key", () -> settings.requireLive(key));
        }
        return change(command, key, call).thenApply(response -> {
            if (!wasSet) {
                response.addWarnings("the cluster had no value for " + key
                        + "; 'aitta config show' says where the values in use come from");
            }
            return response.build();
        });
    }

    private static void check(String field, Runnable validation) {
        try {
            validation.run();
        } catch (ConfigException invalid) {
            throw ApiException.inField(ErrorReason.BAD_OPTION, field, Exceptions.messageOf(invalid));
        }
    }

    private CompletionStage<ChangeSettingResponse.Builder> change(Message command, String key, Call call) {
        return commands.send(command, call).thenCompose(done -> {
            long now = System.nanoTime();
            long untilNanos = now + Math.min(MAX_WAIT_NANOS, (call.deadlineNanos() - now) / 2);
            return nodesBehind(done.epoch(), nodes(), untilNanos).thenApply(behind -> {
                var response = ChangeSettingResponse.newBuilder()
                        .setEpoch(done.epoch())
                        .setKey(key);
                return behind.isEmpty()
                        ? response
                        : response.addWarnings("these nodes have not confirmed the change, and make it when they reach"
                                + " the cluster again: "
                                + behind.stream().map(NodeId::value).sorted().collect(Collectors.joining(", ")));
            });
        });
    }

    /** Waits until the nodes that respond have applied a topology epoch, and returns the other nodes. */
    private CompletionStage<List<NodeId>> nodesBehind(long epoch, List<NodeId> nodes, long untilNanos) {
        return live.ofNodes(nodes, NodeQuery.getDefaultInstance(), List.of(), untilNanos)
                .thenCompose(reports -> {
                    var behind = new ArrayList<>(nodes);
                    behind.removeIf(node -> reports.node(node)
                            .filter(report -> report.getAppliedEpoch() >= epoch)
                            .isPresent());
                    if (behind.stream().allMatch(node -> reports.node(node).isEmpty())
                            || System.nanoTime() - untilNanos >= 0) {
                        return completedFuture(behind);
                    }
                    var later = CompletableFuture.delayedExecutor(POLL_MILLIS, TimeUnit.MILLISECONDS);
                    return completedFuture(behind)
                            .thenComposeAsync(rest -> nodesBehind(epoch, rest, untilNanos), later);
                });
    }

    /** A quota may be set before its user or table is created, but more often the name is misspelt. */
    private Optional<String> unknownName(String key) {
        var topology = view.current();
        var user = SettingKeys.nameIn(SettingKeys.USER_QUOTAS, key);
        if (access.isOpen()) {
            user = user.filter(name -> !name.equals(access.caller(null).name()));
        }
        return user.filter(name -> Stream.concat(topology.users().stream(), access.tokenFileUsers().stream())
                        .noneMatch(known -> known.getName().equals(name)))
                .map(name -> "there is no user '" + name + "' yet; 'aitta top' shows the users that send requests")
                .or(() -> SettingKeys.nameIn(SettingKeys.TABLE_QUOTAS, key)
                        .filter(pattern ->
                                topology.tables().stream().noneMatch(table -> Grant.matches(pattern, table.name())))
                        .map(pattern -> "there is no table '" + pattern + "' yet"));
    }

    private List<NodeId> nodes() {
        return view.current().nodes().stream().map(NodeInfo::id).toList();
    }
}
