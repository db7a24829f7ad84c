package io.aitta;

import org.junit.platform.engine.FilterResult;
import org.junit.platform.engine.TestDescriptor;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.PostDiscoveryFilter;

/** Keeps each {@link Simulator} out of the slow tier, unless the user has chosen its seeds. JUnit loads this class as a service. */
public final class SlowTierFilter implements PostDiscoveryFilter {
    @Override
    public FilterResult apply(TestDescriptor test) {
        boolean isLeftToSearch = Tier.isSlow()
                && !Seeds.areChosen()
                && test.getSource().orElse(null) instanceof MethodSource source
                && source.getJavaMethod().isAnnotationPresent(Simulator.class);
        return FilterResult.includedIf(!isLeftToSearch);
    }
}
