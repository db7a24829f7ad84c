package io.aitta.node;

import io.aitta.api.AdmissionControl;
import io.aitta.api.Routing;
import io.aitta.api.admin.AdminServiceFactory;
import io.aitta.api.admin.TopologyMessageCache;
import io.aitta.api.http.HealthChecks;
import io.aitta.orchestrator.FailoverCalls;
import io.aitta.orchestrator.OrchestratorClient;
import io.aitta.orchestrator.OrchestratorSettings;
import io.aitta.orchestrator.RegionFailover;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongSupplier;

/**
 * The part of a node that serves clients: admission control, the admin service, and the gRPC, Redis and HTTP ports.
 *
 * @param health what the ports respond to probes; see {@link NodeHealth}
 * @param continuousBackupMillis the time up to which a continuous backup can restore, as it last reported to this node, in Unix
 *     milliseconds; 0 if none has reported
 */
record Frontend(
        Servers servers,
        Ports ports,
        TopologyMessageCache messages,
        Routing tables,
        AdmissionControl admission,
        HealthChecks health,
        LongSupplier continuousBackupMillis) {
    static Frontend open(
            NodeBase base, ClusterLink link, DataPlane data, CompletableFuture<OrchestratorClient> orchestrator) {
        var settings = base.settings();
        var security = base.security();
        base.opened(link.view().subscribe(topology -> {
            if (topology.epoch().value() > 0) {
                security.replaceUsers(topology.users());
            }
        }));
        var messages = base.opened(new TopologyMessageCache(
                link.view(), link.monitor(), link.addresses().forgotten()));
        var backupMillis = new AtomicLong();
        var admin = new AdminServiceFactory(
                        link.view(),
                        messages,
                        link.monitor(),
                        security.protection().access(),
                        data.agents(),
                        Duration.ofNanos(base.metrics().slowLog().thresholdNanos()),
                        data.router(),
                        settings.limits(),
                        OrchestratorSettings.splits(settings.config()),
                        backupMillis::set)
                .create(orchestrator, regionFailover(link, data));
        var tables = new Routing(messages);
        var admission = new AdmissionControl(settings.limits());
        var health = new HealthChecks();
        var backend =
                new Servers.Backend(base.self(), link.system(), data, tables, admin, admission, base.metrics(), health);
        var servers = Servers.open(settings, security, backend, base.lifecycle());
        var ports = servers.ports(link.port(), link.peers().port());
        return new Frontend(servers, ports, messages, tables, admission, health, backupMillis::get);
    }

    private static RegionFailover regionFailover(ClusterLink link, DataPlane data) {
        var calls = new FailoverCalls(
                data.calls(),
                node -> link.monitor().linkedProcess(node).isPresent(),
                link::hasJoined,
                link.addresses().forgotten());
        return new RegionFailover(link.view()::current, calls);
    }
}
