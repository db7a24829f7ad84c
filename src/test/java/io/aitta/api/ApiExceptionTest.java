package io.aitta.api;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.KeyError;
import org.apache.pekko.stream.StreamTcpException;
import org.junit.jupiter.api.Test;

class ApiExceptionTest {
    @Test
    void aBrokenClientConnectionIsNotAnInternalError() {
        var problem = ApiException.of(new StreamTcpException("Connection reset"));
        assertThat(problem).isEqualTo(ApiException.of(ErrorReason.MALFORMED_REQUEST, problem.message()));
    }

    @Test
    void anUnexpectedFailureIsNotReportedAsNotWritten() {
        var error = ApiException.of(new IllegalStateException("unexpected")).toKeyError();
        assertThat(error.getKind()).isEqualTo(KeyError.Kind.KIND_OUTCOME_UNKNOWN);
    }
}
