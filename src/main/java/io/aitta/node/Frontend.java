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
import io.aitta.redis.search.service.IndexSplitVeto;
import java.util.concurrent.CompletableFuture;

/**
 * The part of a node that serves clients: admission control, the admin service, and the gRPC, Redis and HTTP ports.
 *
 * @param health what the ports respond to probes; see {@link NodeHealth}
 */
record Frontend(
        Servers servers,
        Ports ports,
        TopologyMessageCache messages,
        Routing tables,
        AdmissionControl admission,
        BackupReports backups,
        HealthChecks health) {
    static Frontend open(
            NodeBase base, ClusterLink link, DataPlane data, CompletableFuture<OrchestratorClient> orchestrator) {
        var settings = base.settings();
        var security = base.security();
        security.acceptUsersWhile(link.users()::areUsersCurrent);
        base.opened(link.view().subscribe(topology -> {
            if (topology.epoch().value() > 0) {
                security.replaceUsers(topology.users());
            }
        }));
        var messages = base.opened(new TopologyMessageCache(
                link.view(), link.monitor(), link.addresses().forgotten()));
        var backups = new BackupReports(base.resources().clock()::millis);
        var services = new AdminServiceFactory(
                link.view(),
                messages,
                link.monitor(),
                security.protection().access(),
                data.agents(),
                base.live(),
                data.router(),
                new IndexSplitVeto(data.router()),
                settings.limits(),
                OrchestratorSettings.splits(settings.config()),
                backups::add);
        var admin = services.create(orchestrator, regionFailover(link, data));
        var tables = new Routing(messages);
        var admission = new AdmissionControl(settings.limits());
        var health = new HealthChecks();
        var backend = new Servers.Backend(
                base.self(),
                link.system(),
                data,
                link.placements(),
                base.resources().heap(),
                tables,
                admin,
                services.createLoads(orchestrator),
                services.createLockCommands(orchestrator),
                announcement ->
                        backups.running.announce(announcement, link.view().current()),
                admission,
                base.metrics(),
                health);
        var servers = Servers.open(base.live(), security, backend, base.lifecycle());
        var ports = servers.ports(link.port(), link.peers().port());
        return new Frontend(servers, ports, messages, tables, admission, backups, health);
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
