package io.aitta.integrations.compare;

import io.aitta.integrations.compare.Scenario.Api;
import java.util.List;
import java.util.Locale;

/** The systems that are measured, in this order. Those that are compared run close in time, because machines drift. */
enum Contender {
    REDIS_1(Product.REDIS, 1),
    KVROCKS_1(Product.KVROCKS, 1),
    ETCD_1(Product.ETCD, 1),
    AITTA_1(Product.AITTA, 1),
    REDIS_3(Product.REDIS, 3),
    KVROCKS_3(Product.KVROCKS, 3),
    ETCD_3(Product.ETCD, 3),
    AITTA_3(Product.AITTA, 3);

    enum Product {
        AITTA,
        REDIS,
        KVROCKS,
        ETCD
    }

    /** Three nodes of Aitta also have a table with this many partitions. */
    static final int MANY_PARTITIONS = 16;

    final Product product;
    final int nodes;

    Contender(Product product, int nodes) {
        this.product = product;
        this.nodes = nodes;
    }

    /** The number of partitions of each table that is measured. */
    List<Integer> tables() {
        return this == AITTA_3 ? List.of(1, MANY_PARTITIONS) : List.of(1);
    }

    /** With many partitions, the collections and the script are left out to save time. */
    List<Scenario> scenarios(int partitions) {
        var all = switch (product) {
            case AITTA -> Scenario.of(Api.values());
            case ETCD -> Scenario.ofEtcd();
            case REDIS, KVROCKS -> Scenario.of(Api.REDIS);
        };
        return all.stream()
                .filter(scenario -> partitions == 1 || scenario.command.isEmpty())
                .toList();
    }

    /** Its name in options and files. */
    @Override
    public String toString() {
        return name().toLowerCase(Locale.ROOT).replace('_', '-');
    }
}
