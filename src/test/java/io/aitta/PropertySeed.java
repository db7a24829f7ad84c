package io.aitta;

import net.jqwik.api.lifecycle.AroundPropertyHook;
import net.jqwik.api.lifecycle.PropagationMode;
import net.jqwik.api.lifecycle.PropertyExecutionResult;
import net.jqwik.api.lifecycle.PropertyExecutor;
import net.jqwik.api.lifecycle.PropertyLifecycleContext;

/**
 * Gives jqwik properties the seed {@link Seeds#first}, as the simulations have, and adds the command that repeats a
 * failure. A property that checks the statistics of its inputs would fail for an unlucky seed, so it sets its own with
 * {@code @Property(seed = ...)}. {@code -Daitta.seed=N} overrides both. The nightly run doubles the tries.
 */
public final class PropertySeed implements AroundPropertyHook {

    @Override
    public PropertyExecutionResult aroundProperty(PropertyLifecycleContext context, PropertyExecutor property) {
        String usual = context.attributes().seed().orElse(Long.toString(Seeds.first()));
        String seed = System.getProperty(Seeds.ONLY, usual);
        context.attributes().setSeed(seed);
        context.attributes().tries().ifPresent(tries -> context.attributes().setTries(Tier.amount(tries, 2 * tries)));
        var result = property.execute();
        if (result.status() != PropertyExecutionResult.Status.FAILED) {
            return result;
        }
        var failure = result.throwable().orElse(null);
        String test = context.containerClass().getName() + "#"
                + context.targetMethod().getName();
        return result.mapToFailed(new Seeds.Failure(test, Long.parseLong(seed), failure));
    }

    @Override
    public PropagationMode propagateTo() {
        return PropagationMode.ALL_DESCENDANTS;
    }
}
