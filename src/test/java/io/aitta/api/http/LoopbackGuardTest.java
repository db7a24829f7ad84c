package io.aitta.api.http;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.api.ApiException;
import io.aitta.api.http.HttpGuard.RequestedAction;
import io.aitta.api.http.HttpGuard.RequiredPermission;
import io.aitta.proto.v1.ErrorReason;
import java.net.InetSocketAddress;
import java.util.Optional;
import org.apache.pekko.http.javadsl.model.AttributeKeys;
import org.apache.pekko.http.javadsl.model.HttpRequest;
import org.apache.pekko.http.javadsl.model.RemoteAddress;
import org.apache.pekko.http.javadsl.model.headers.Host;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

class LoopbackGuardTest {
    private final HttpGuard guard = new LoopbackGuard("node1.lan");

    @ParameterizedTest
    @EnumSource(RequiredPermission.class)
    void localCallersMayDoEverything(RequiredPermission need) {
        assertThat(rejection("127.0.0.1", "127.0.0.1", need)).isEmpty();
        assertThat(rejection("127.3.2.1", "127.3.2.1", need)).isEmpty();
        assertThat(rejection("::1", "[::1]", need)).isEmpty();
    }

    @ParameterizedTest
    @EnumSource(RequiredPermission.class)
    void remoteCallersMayCallHealthChecks(RequiredPermission need) {
        assertThat(rejection("10.0.0.7", "10.0.0.1", need).map(rejection -> rejection.reason()))
                .isEqualTo(
                        need == RequiredPermission.NOTHING
                                ? Optional.empty()
                                : Optional.of(ErrorReason.NOT_ON_LOOPBACK));
    }

    @Test
    void aCallerWithoutAnAddressIsNotLocal() {
        var request = HttpRequest.create("/metrics").addHeader(Host.create("127.0.0.1"));
        assertThat(guard.judge(request, wanted(RequiredPermission.READ)).rejection())
                .isPresent();
    }

    @ParameterizedTest
    @ValueSource(strings = {"localhost", "LOCALHOST", "node1.lan", "127.0.0.1", "[::1]", ""})
    void ownHostNamesAreAccepted(String host) {
        assertThat(rejection("127.0.0.1", host, RequiredPermission.CHANGE)).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(strings = {"evil.example", "127.0.0.1.evil.example", "localhost.evil.example", "a1"})
    void dnsRebindingIsRejected(String host) {
        assertThat(rejection("127.0.0.1", host, RequiredPermission.READ).map(rejection -> rejection.reason()))
                .contains(ErrorReason.HOST_NOT_ALLOWED);
    }

    private Optional<ApiException> rejection(String caller, String host, RequiredPermission need) {
        var request = HttpRequest.create("/somewhere")
                .addHeader(Host.create(host))
                .addAttribute(AttributeKeys.remoteAddress, RemoteAddress.create(new InetSocketAddress(caller, 40_000)));
        return guard.judge(request, wanted(need)).rejection();
    }

    private static RequestedAction wanted(RequiredPermission need) {
        return new RequestedAction(need, "something", caller -> {});
    }
}
