package io.aitta.api.http;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.platform.config.SettingsReport;
import io.aitta.platform.config.TestSettings;
import io.aitta.proto.v1.AdminProto;
import io.aitta.proto.v1.GetConfigRequest;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** Tests the full set of a node's HTTP routes. */
class ApiRouteTest {
    private final List<ApiRoute> routes = ApiRoute.all((method, request, call) -> null);

    @Test
    void everyNonStreamingAdminMethodHasARoute() {
        assertThat(routes)
                .extracting(ApiRoute::name)
                .doesNotHaveDuplicates()
                .containsAll(AdminProto.getDescriptor().findServiceByName("Admin").getMethods().stream()
                        .filter(method -> !method.isServerStreaming())
                        .map(method -> method.getName())
                        .toList());
    }

    @Test
    void noTwoRoutesAreTheSame() {
        assertThat(routes)
                .extracting(route -> route.method() + " " + route.path().replaceAll("\\{[a-z_]+}", "{}"))
                .doesNotHaveDuplicates();
    }

    /** HttpNeedsTest compares the HTTP and gRPC permissions of the Admin service's methods. */
    @Test
    void theOtherRoutesNeedTheExpectedPermissions() {
        var admin = AdminProto.getDescriptor().findServiceByName("Admin");
        assertThat(routes)
                .filteredOn(route -> admin.findMethodByName(route.name()) == null)
                .extracting(route -> route.name() + " " + route.need())
                .containsExactlyInAnyOrder(
                        "Get READ_DATA",
                        "Set WRITE_DATA",
                        "Delete WRITE_DATA",
                        "Transaction WRITE_DATA",
                        "MultiGet READ_DATA",
                        "ScanPage READ_DATA",
                        "Count READ_DATA",
                        "TakeSnapshot READ_DATA",
                        "CloseSnapshot READ_DATA",
                        "GrantLease WRITE_DATA",
                        "KeepAlive WRITE_DATA",
                        "RevokeLease WRITE_DATA",
                        "EndLease CHANGE",
                        "ListLeases READ_DATA",
                        "DescribeLease READ_DATA",
                        "ListLocks READ_DATA",
                        "DescribeLock READ_DATA",
                        "EndLock CHANGE",
                        "BrowseKeys READ_DATA",
                        "BrowseElements READ_DATA",
                        "GetConfig READ",
                        "ListLoggers READ",
                        "GetLogger READ");
    }

    @Test
    void settingsAreReturnedBySection() throws Exception {
        var report = new SettingsReport(TestSettings.live(Map.of("aitta.slow-log.entries", "7")));
        var response = report.getConfig(GetConfigRequest.newBuilder()
                        .setPrefix("aitta.slow-log")
                        .build())
                .toCompletableFuture()
                .get();
        assertThat(response.getSettingsList())
                .extracting(setting -> setting.getKey() + "=" + setting.getValue())
                .containsExactly("aitta.slow-log.entries=7", "aitta.slow-log.threshold=100 ms");
    }
}
