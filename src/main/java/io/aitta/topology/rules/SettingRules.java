package io.aitta.topology.rules;

import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ResetSettingRequest;
import io.aitta.proto.v1.SetSettingRequest;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyBuilder;
import java.util.regex.Pattern;

/**
 * Stores the cluster's settings, and limits their size. What a setting means is unknown here: the node that has received
 * the request has parsed the value.
 */
final class SettingRules {
    /** Every topology that is sent to the nodes has all settings, so they take at most 450 KB before compression. */
    private static final int MAX_SETTINGS = 1_000;

    private static final Pattern KEY = Pattern.compile("[!-~]{1,250}");
    private static final Pattern VALUE = Pattern.compile("[ -~]{1,200}");

    private SettingRules() {}

    static void addTo(AdminRules rules) {
        rules.add(SetSettingRequest.class, SettingRules::set);
        rules.add(ResetSettingRequest.class, SettingRules::reset);
    }

    private static TopologyBuilder set(Topology topology, SetSettingRequest request) {
        String key = checkKey(request.getKey());
        String value = request.getValue();
        Validation.rejectField(
                !VALUE.matcher(value).matches(),
                ErrorReason.BAD_OPTION,
                "value",
                "a value has 1 to 200 printable ASCII characters; 'aitta config reset' removes one");
        String before = topology.settings().get(key);
        Validation.rejectIf(
                before == null && topology.settings().size() >= MAX_SETTINGS,
                ErrorReason.BAD_OPTION,
                "the cluster has " + MAX_SETTINGS + " settings already; remove some with 'aitta config reset'");
        var next = topology.toBuilder();
        return value.equals(before)
                ? next
                : next.putSetting(key, value)
                        .describe("%s was set to %s%s", key, value, before == null ? "" : " instead of " + before);
    }

    private static TopologyBuilder reset(Topology topology, ResetSettingRequest request) {
        String key = checkKey(request.getKey());
        String before = topology.settings().get(key);
        var next = topology.toBuilder();
        return before == null ? next : next.removeSetting(key).describe("%s was reset from %s", key, before);
    }

    private static String checkKey(String key) {
        Validation.rejectField(
                !KEY.matcher(key).matches(),
                ErrorReason.BAD_OPTION,
                "key",
                "a key has 1 to 250 printable ASCII characters, and no spaces");
        return key;
    }
}
