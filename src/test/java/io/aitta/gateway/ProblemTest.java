package io.aitta.gateway;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.proto.v1.KeyError;
import org.apache.pekko.stream.StreamTcpException;
import org.junit.jupiter.api.Test;

class ProblemTest {
    @Test
    void aClientWhoseConnectionBreaksIsNoFaultOfTheNode() {
        var problem = Problem.of(new StreamTcpException("Connection reset"));
        assertThat(problem).isEqualTo(Problem.of(ErrorReason.MALFORMED_REQUEST, problem.message()));
    }

    @Test
    void afterAnUnexpectedFailureNobodySaysThatAKeyWasNotWritten() {
        var error = Problem.of(new IllegalStateException("unexpected")).toKeyError();
        assertThat(error.getKind()).isEqualTo(KeyError.Kind.KIND_OUTCOME_UNKNOWN);
    }
}
