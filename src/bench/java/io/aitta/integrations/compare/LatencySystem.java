package io.aitta.integrations.compare;

import io.aitta.integrations.compare.Contender.Product;
import java.util.EnumSet;
import java.util.Locale;
import java.util.Set;

/** The systems of {@link LatencyCompare}, in the order of their runs: each {@link Contender}, and Redis as most users run it. */
enum LatencySystem {
    REDIS_1(Contender.REDIS_1, true),
    REDIS_EVERYSEC_1(Contender.REDIS_1, false),
    KVROCKS_1(Contender.KVROCKS_1, true),
    ETCD_1(Contender.ETCD_1, true),
    AITTA_1(Contender.AITTA_1, true),
    REDIS_3(Contender.REDIS_3, true),
    REDIS_EVERYSEC_3(Contender.REDIS_3, false),
    KVROCKS_3(Contender.KVROCKS_3, true),
    ETCD_3(Contender.ETCD_3, true),
    AITTA_3(Contender.AITTA_3, true);

    final Contender contender;

    /** Whether it fsyncs a write before it responds. */
    final boolean isDurable;

    LatencySystem(Contender contender, boolean isDurable) {
        this.contender = contender;
        this.isDurable = isDurable;
    }

    /** Go does not call libc, so a {@link SlowDisk} cannot affect etcd. */
    static Set<LatencySystem> all(boolean isDiskSlow) {
        var systems = EnumSet.allOf(LatencySystem.class);
        systems.removeIf(system -> isDiskSlow && system.contender.product == Product.ETCD);
        return systems;
    }

    /** Its name in options and files. */
    @Override
    public String toString() {
        return name().toLowerCase(Locale.ROOT).replace('_', '-');
    }
}
