package io.aitta.platform.metrics;

import io.aitta.common.HeapShare;
import io.aitta.common.Release;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.binder.jvm.ClassLoaderMetrics;
import io.micrometer.core.instrument.binder.jvm.JvmGcMetrics;
import io.micrometer.core.instrument.binder.jvm.JvmMemoryMetrics;
import io.micrometer.core.instrument.binder.jvm.JvmThreadMetrics;
import io.micrometer.core.instrument.binder.system.FileDescriptorMetrics;
import io.micrometer.core.instrument.binder.system.ProcessorMetrics;
import io.micrometer.core.instrument.binder.system.UptimeMetrics;
import io.micrometer.prometheusmetrics.PrometheusConfig;
import io.micrometer.prometheusmetrics.PrometheusMeterRegistry;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import org.apache.pekko.http.javadsl.model.ContentType;
import org.apache.pekko.http.javadsl.model.ContentTypes;
import org.apache.pekko.http.javadsl.model.HttpEntities;
import org.apache.pekko.http.javadsl.model.HttpResponse;
import org.apache.pekko.http.javadsl.server.Directives;
import org.apache.pekko.http.javadsl.server.Route;

/** The metrics of a node, for its whole lifetime. Thread-safe. */
public final class Metrics implements AutoCloseable {
    /** The content type of {@link #scrape}. */
    private static final ContentType TEXT = ContentTypes.parse("text/plain; version=0.0.4; charset=utf-8");

    private final PrometheusMeterRegistry registry = new PrometheusMeterRegistry(PrometheusConfig.DEFAULT);
    private final JvmGcMetrics collections = new JvmGcMetrics();
    private final LiveHeap liveHeap = new LiveHeap();
    private final NodeShares shares = new NodeShares(registry);
    private final RequestMetrics requests;
    private final JournalMetrics journal;
    private final ReplicaMetrics replicas;
    private final SlowLog slowLog;
    private final RecentRequests recentRequests = new RecentRequests(System.nanoTime());
    private final EventLog events;
    private final LongPauses longPauses;
    private final Tracing tracing;
    private final int errorsPerSecond;
    private final Duration longGcPause;

    /**
     * @param tracing is closed together with this object
     * @param node the node's id, for the label of {@code aitta.build.info}
     */
    public Metrics(MetricsSettings settings, Tracing tracing, String node) {
        Gauge.builder("aitta.build.info", () -> 1)
                .description("Always 1. The labels name the node and its version")
                .tag("node", node)
                .tag("version", Release.CURRENT.name())
                .register(registry);
        new ClassLoaderMetrics().bindTo(registry);
        new JvmMemoryMetrics().bindTo(registry);
        new JvmThreadMetrics().bindTo(registry);
        new ProcessorMetrics().bindTo(registry);
        new UptimeMetrics().bindTo(registry);
        new FileDescriptorMetrics().bindTo(registry);
        collections.bindTo(registry);
        if (ProcessResources.resident().isPresent()) {
            Gauge.builder("process.resident.memory.bytes", ProcessResources::residentBytes)
                    .description("Resident set size of the process: the heap, RocksDB and the JVM itself")
                    .register(registry);
        }
        Gauge.builder("process.memory.limit.bytes", ProcessResources::memoryLimitBytes)
                .description("The memory limit of the container, or else the machine's memory")
                .register(registry);
        Gauge.builder("aitta.heap.live.bytes", liveHeap::bytes)
                .description("The least heap in use after a garbage collection in the last minute")
                .register(registry);
        Gauge.builder("aitta.heap.limit.bytes", HeapShare::heapBytes)
                .description("The maximum size of the heap")
                .register(registry);
        Gauge.builder(
                        "aitta.hottest.key.requests.per.second",
                        () -> recentRequests.window(System.nanoTime()).hottestKeyPerSecond())
                .description("The rate of this node's requests for their most frequent key, in the last ten seconds")
                .register(registry);
        Gauge.builder(
                        "aitta.slow.execution.threads",
                        () -> recentRequests.window(System.nanoTime()).slowExecutionThreads())
                .description("Execution time per second of this node's requests that ran for 20 ms or longer")
                .register(registry);
        requests = new RequestMetrics(registry, settings.tables());
        journal = new JournalMetrics(registry);
        events = new EventLog(node, System::nanoTime);
        longPauses = new LongPauses(settings.longGcPause(), events);
        replicas = new ReplicaMetrics(registry, events);
        slowLog = new SlowLog(settings, registry);
        errorsPerSecond = settings.errorsPerSecond();
        longGcPause = settings.longGcPause();
        this.tracing = tracing;
    }

    public NodeShares shares() {
        return shares;
    }

    public LiveHeap liveHeap() {
        return liveHeap;
    }

    /** The longest garbage collection pause of the last two to three minutes; 0 if it was not long. */
    public long longGcPauseMillis() {
        return registry.find("jvm.gc.pause").timers().stream()
                .mapToLong(pauses -> (long) pauses.max(TimeUnit.MILLISECONDS))
                .filter(millis -> millis >= longGcPause.toMillis())
                .max()
                .orElse(0);
    }

    /** The registry, for metrics that are read from state instead of counted. */
    public MeterRegistry registry() {
        return registry;
    }

    public RequestMetrics requests() {
        return requests;
    }

    public JournalMetrics journal() {
        return journal;
    }

    public ReplicaMetrics replicas() {
        return replicas;
    }

    public CrossPartitionMeter crossPartition() {
        return replicas.transactions().byTable();
    }

    public EventLog events() {
        return events;
    }

    public SlowLog slowLog() {
        return slowLog;
    }

    public RecentRequests recentRequests() {
        return recentRequests;
    }

    public Tracing tracing() {
        return tracing;
    }

    /** The maximum number of failed requests that are logged per second. */
    public int errorsPerSecond() {
        return errorsPerSecond;
    }

    /** {@code GET /metrics}, as Prometheus scrapes it. */
    public Route route() {
        return Directives.path(
                "metrics",
                () -> Directives.get(() -> Directives.complete(HttpResponse.create()
                        .withEntity(HttpEntities.create(TEXT, scrape().getBytes(StandardCharsets.UTF_8))))));
    }

    /** All metrics in the text format of Prometheus. */
    public String scrape() {
        // A scrape that sees a meter both before and after it is replaced fails with duplicate labels. Code that
        // replaces meters therefore holds this lock too.
        synchronized (registry) {
            requests.forgetDroppedTables();
            return registry.scrape();
        }
    }

    @Override
    public void close() {
        tracing.close();
        collections.close();
        longPauses.close();
        registry.close();
    }
}
