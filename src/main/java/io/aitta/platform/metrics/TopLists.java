package io.aitta.platform.metrics;

import io.aitta.platform.metrics.RecentRequests.Sample;
import io.aitta.platform.metrics.Sampler.Weighted;
import io.aitta.proto.v1.GetTopRequest;
import io.aitta.proto.v1.GetTopResponse;
import io.aitta.proto.v1.TopEntry;
import io.aitta.proto.v1.TopOrder;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.function.Function;
import java.util.stream.Stream;

/** Builds the lists of {@code aitta top}: each node from its {@link RecentRequests}, and the responding node from those of all nodes. */
public final class TopLists {
    /** The most entries of a list that a client may ask for. Each node reports this many, so that a sum over nodes is rarely incomplete. */
    public static final int MAX_ENTRIES = 100;

    /**
     * Under uniform traffic, each sample has another key, whose rate it overestimates by its weight. So an entry needs
     * this many samples, unless its requests were certain to be sampled.
     */
    private static final int MIN_SAMPLES = 4;

    /** An entry with a smaller share of the total is not a significant part of the traffic. */
    private static final double MIN_SHARE = 0.001;

    private record Id(String table, String name) {}

    private static final class Sum {
        double requests;
        double bytes;
        double executionNanos;
        int samples;
        boolean hasCertainSample;

        void add(Weighted<Sample> sample) {
            requests += sample.weight();
            bytes += sample.weight() * sample.value().bytes();
            executionNanos += sample.weight() * sample.value().executionNanos();
            samples++;
            hasCertainSample |= sample.weight() == 1;
        }

        TopEntry entry(Id id) {
            return TopEntry.newBuilder()
                    .setTable(id.table)
                    .setName(id.name)
                    .setRequestsPerSecond(requests / RecentRequests.Window.SECONDS)
                    .setBytesPerSecond(bytes / RecentRequests.Window.SECONDS)
                    .setExecutionMillisPerSecond(executionNanos / 1e6 / RecentRequests.Window.SECONDS)
                    .build();
        }
    }

    private TopLists() {}

    /** The lists of one node, with up to {@link #MAX_ENTRIES} entries each. Takes a few milliseconds. */
    public static GetTopResponse of(RecentRequests.Window window, GetTopRequest request) {
        var samples = window.samples().stream()
                .filter(sample -> request.getTable().isEmpty()
                        || request.getTable().equals(sample.value().table()))
                .filter(sample -> request.getKey().isEmpty()
                        || request.getKey().equals(sample.value().key()))
                .toList();
        var total = new Sum();
        samples.forEach(total::add);
        Function<Function<Sample, Id>, List<TopEntry>> list =
                idOf -> highest(entries(samples, idOf), request.getOrder(), MAX_ENTRIES);
        return GetTopResponse.newBuilder()
                .setTotal(total.entry(new Id("", "")))
                .addAllKeys(list.apply(sample -> new Id(sample.table(), sample.key())))
                .addAllCommands(list.apply(sample -> new Id("", sample.operation())))
                .addAllScripts(list.apply(sample -> new Id("", sample.script())))
                .addAllClients(list.apply(sample -> new Id("", sample.client())))
                .addAllUsers(list.apply(sample -> new Id("", sample.user())))
                .build();
    }

    private static Stream<TopEntry> entries(List<Weighted<Sample>> samples, Function<Sample, Id> idOf) {
        var sums = new HashMap<Id, Sum>();
        samples.forEach(sample -> sums.computeIfAbsent(idOf.apply(sample.value()), id -> new Sum())
                .add(sample));
        return sums.entrySet().stream()
                .filter(sum -> !sum.getKey().name.isEmpty())
                .filter(sum -> sum.getValue().samples >= MIN_SAMPLES || sum.getValue().hasCertainSample)
                .map(sum -> sum.getValue().entry(sum.getKey()));
    }

    /** Adds up the lists of several nodes, and keeps the {@code limit} highest entries of each list. */
    public static GetTopResponse.Builder sum(Collection<GetTopResponse> ofNodes, TopOrder order, int limit) {
        var total =
                ofNodes.stream().map(GetTopResponse::getTotal).reduce(TopEntry.getDefaultInstance(), TopLists::plus);
        double least = MIN_SHARE * valueOf(total, order);
        Function<Function<GetTopResponse, List<TopEntry>>, List<TopEntry>> list = entriesOf -> {
            var sums = new HashMap<Id, TopEntry>();
            ofNodes.stream()
                    .flatMap(node -> entriesOf.apply(node).stream())
                    .forEach(entry -> sums.merge(new Id(entry.getTable(), entry.getName()), entry, TopLists::plus));
            return highest(sums.values().stream().filter(entry -> valueOf(entry, order) >= least), order, limit);
        };
        return GetTopResponse.newBuilder()
                .setTotal(total)
                .addAllKeys(list.apply(GetTopResponse::getKeysList))
                .addAllCommands(list.apply(GetTopResponse::getCommandsList))
                .addAllScripts(list.apply(GetTopResponse::getScriptsList))
                .addAllClients(list.apply(GetTopResponse::getClientsList))
                .addAllUsers(list.apply(GetTopResponse::getUsersList));
    }

    private static TopEntry plus(TopEntry one, TopEntry other) {
        return one.toBuilder()
                .setRequestsPerSecond(one.getRequestsPerSecond() + other.getRequestsPerSecond())
                .setBytesPerSecond(one.getBytesPerSecond() + other.getBytesPerSecond())
                .setExecutionMillisPerSecond(one.getExecutionMillisPerSecond() + other.getExecutionMillisPerSecond())
                .build();
    }

    private static List<TopEntry> highest(Stream<TopEntry> entries, TopOrder order, int limit) {
        return entries.filter(entry -> valueOf(entry, order) > 0)
                .sorted(Comparator.<TopEntry>comparingDouble(entry -> -valueOf(entry, order))
                        .thenComparing(TopEntry::getName))
                .limit(limit)
                .toList();
    }

    /** The entry's value in the measure by which the lists are sorted. */
    private static double valueOf(TopEntry entry, TopOrder order) {
        return switch (order) {
            case TOP_ORDER_BYTES -> entry.getBytesPerSecond();
            case TOP_ORDER_TIME -> entry.getExecutionMillisPerSecond();
            case TOP_ORDER_UNSPECIFIED, TOP_ORDER_REQUESTS, UNRECOGNIZED -> entry.getRequestsPerSecond();
        };
    }
}
