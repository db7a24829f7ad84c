package io.aitta.api.http;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.Descriptors.MethodDescriptor;
import com.google.protobuf.Message;
import io.aitta.api.Call;
import io.aitta.proto.v1.GetLoggerRequest;
import io.aitta.proto.v1.HttpProto;
import io.aitta.proto.v1.ListLoggersRequest;
import io.aitta.proto.v1.SetLoggerRequest;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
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
        var levels = new LogLevels();
        return switch (method.getName()) {
            case "ListLoggers" -> levels.listLoggers(ListLoggersRequest.getDefaultInstance());
            case "GetLogger" ->
                levels.getLogger(
                        GetLoggerRequest.newBuilder().mergeFrom(request).build());
            default ->
                levels.setLogger(
                        SetLoggerRequest.newBuilder().mergeFrom(request).build());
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
        assertThat(put(NAME, "TRACE").body()).contains("\"level\":\"TRACE\",\"inherited\":false");
        assertThat(logger.isTraceEnabled()).isTrue();
        assertThat(server.get("/aitta/v1/loggers/" + NAME).body()).contains("\"level\":\"TRACE\"");
        assertThat(put(NAME, "").body()).contains("\"inherited\":true");
        assertThat(logger.isTraceEnabled()).isFalse();
    }

    @Test
    void allLoggersAreListed() {
        LoggerFactory.getLogger(NAME);
        assertThat(server.get("/aitta/v1/loggers").body()).contains("{\"name\":\"" + NAME + "\"", "{\"name\":\"ROOT\"");
    }

    @Test
    void invalidInputIsRejectedWithTheValidValues() {
        assertThat(put(NAME, "LOUD").body()).contains("BAD_LEVEL", "TRACE, DEBUG, INFO, WARN, ERROR, OFF, or empty");
        assertThat(put("ROOT", "").body()).contains("BAD_LEVEL");
        assertThat(put("../etc".replace("/", "%2F"), "INFO").body()).contains("BAD_LOGGER_NAME");
        assertThat(server.get("/aitta/v1/loggers/no.such.logger").statusCode()).isEqualTo(404);
    }

    private static HttpResponse<String> put(String name, String level) {
        return server.send(server.request("/aitta/v1/loggers/" + name)
                .header("Content-Type", "application/json")
                .PUT(HttpRequest.BodyPublishers.ofString("{\"level\":\"" + level + "\"}")));
    }
}
