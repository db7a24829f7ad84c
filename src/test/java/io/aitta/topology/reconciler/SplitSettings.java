package io.aitta.topology.reconciler;

import com.typesafe.config.ConfigFactory;
import io.aitta.orchestrator.OrchestratorSettings;

/** Settings of the split policy for tests. */
public final class SplitSettings {
    /** Those of reference.conf. */
    public static final SplitPolicy.Settings DEFAULT = with("");

    public static final SplitPolicy.Settings MANUAL = with("auto = off");

    private SplitSettings() {}

    public static SplitPolicy.Settings with(String overrides) {
        return OrchestratorSettings.splits(ConfigFactory.parseString(overrides)
                .atPath("aitta.split")
                .withFallback(ConfigFactory.defaultReference()));
    }
}
