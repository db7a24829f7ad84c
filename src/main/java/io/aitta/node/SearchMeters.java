package io.aitta.node;

import io.aitta.partition.replica.LocalReplica;
import io.aitta.partition.replica.LocalReplicas;
import io.aitta.proto.record.v1.IndexesReport;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import java.util.Optional;
import java.util.function.ToDoubleFunction;
import java.util.stream.DoubleStream;

/** The metrics of a node's search indexes, over all its replicas. */
record SearchMeters(MeterRegistry registry, LocalReplicas replicas) {

    void register() {
        sum("indexes", "Search indexes of this node's replicas", IndexesReport::getIndexes);
        sum("indexes.open", "Search indexes that take memory", IndexesReport::getOpen);
        sum("indexes.building", "Search indexes that are being built or verified", IndexesReport::getBuilding);
        sum("indexes.incomplete", "Search indexes that lack keys with invalid values", IndexesReport::getIncomplete);
        sum(
                "indexers.failed",
                "Replicas whose indexer has failed",
                report -> report.getError().isEmpty() ? 0 : 1);
        sum("indexers.lagging", "Replicas whose indexer lags behind the writes", report -> report.getLagging() ? 1 : 0);
        sum("pending.keys", "Changed keys that are not indexed yet", IndexesReport::getPendingKeys);
        sum("lag.entries", "Applied log entries that the indexers have not read yet", IndexesReport::getLagEntries);
        sum("size.bytes", "Size of the files of search indexes", IndexesReport::getDiskBytes);
        gauge(
                "build.progress",
                "Progress of the slowest build, from 0 to 1",
                all -> values(report -> report.getBuilding() == 0 ? 1 : report.getProgress())
                        .min()
                        .orElse(1));
    }

    private void sum(String name, String description, ToDoubleFunction<IndexesReport> value) {
        gauge(name, description, all -> values(value).sum());
    }

    private DoubleStream values(ToDoubleFunction<IndexesReport> value) {
        return replicas.all().stream()
                .map(LocalReplica::indexes)
                .flatMap(Optional::stream)
                .mapToDouble(value);
    }

    private void gauge(String name, String description, ToDoubleFunction<LocalReplicas> value) {
        Gauge.builder("aitta.search." + name, replicas, value)
                .description(description)
                .strongReference(true)
                .register(registry);
    }
}
