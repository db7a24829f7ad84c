package io.aitta.api.http;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.Descriptors.MethodDescriptor;
import com.google.protobuf.Message;
import io.aitta.api.Call;
import io.aitta.platform.config.TestSettings;
import io.aitta.proto.v1.GetLoggerRequest;
import io.aitta.proto.v1.HttpProto;
import io.aitta.proto.v1.ListLoggersRequest;
import java.util.Map;
import java.util.concurrent.CompletionStage;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.slf4j.LoggerFactory;

class LogLevelsTest {
    private static final String NAME = "io.aitta.api.http.LogLevelsTest";
    private static OpenHttpServer server;

    @BeforeAll
    static void open() {
        server = new OpenHttpServer(
                ApiRoute.of(HttpProto.getDescriptor().findServiceByName("Http"), LogLevelsTest::respond));
    }

    private static CompletionStage<? extends Message> respond(MethodDescriptor method, Message request, Call call) {
        return switch (method.getName()) {
            case "ListLoggers" -> LogLevels.listLoggers(ListLoggersRequest.getDefaultInstance());
            default ->
                LogLevels.getLogger(
                        GetLoggerRequest.newBuilder().mergeFrom(request).build());
        };
    }

    @AfterAll
    static void close() throws Exception {
        server.close();
    }

    @Test
    void aLevelAppliesUntilItIsReset() {
        var logger = LoggerFactory.getLogger(NAME);
        assertThat(logger.isTraceEnabled()).isFalse();
        var settings = TestSettings.live(Map.of());
        LogLevels.follow(settings);
        settings.setClusterValues(Map.of("aitta.log-level." + NAME, "trace"));
        assertThat(logger.isTraceEnabled()).isTrue();
        assertThat(server.get("/aitta/v1/loggers/" + NAME).body()).contains("\"level\":\"TRACE\",\"inherited\":false");
        settings.setClusterValues(Map.of());
        assertThat(server.get("/aitta/v1/loggers/" + NAME).body()).contains("\"inherited\":true");
        assertThat(logger.isTraceEnabled()).isFalse();
    }

    @Test
    void allLoggersAreListed() {
        LoggerFactory.getLogger(NAME);
        assertThat(server.get("/aitta/v1/loggers").body()).contains("{\"name\":\"" + NAME + "\"", "{\"name\":\"ROOT\"");
    }

    @Test
    void invalidInputIsRejectedWithTheValidValues() {
        assertThat(server.get("/aitta/v1/loggers/..%2Fetc").body()).contains("BAD_LOGGER_NAME");
        assertThat(server.get("/aitta/v1/loggers/no.such.logger").statusCode()).isEqualTo(404);
    }
}
