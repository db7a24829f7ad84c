package io.aitta.api;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import com.google.rpc.BadRequest;
import com.google.rpc.ErrorInfo;
import com.google.rpc.RetryInfo;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;

/** A call that was rejected, read as a client reads it. */
public record Rejections(StatusRuntimeException failure) {
    public static Rejections rejected(ThrowingCallable call) {
        StatusRuntimeException failure = catchThrowableOfType(StatusRuntimeException.class, call);
        assertThat(failure).as("the call was not rejected").isNotNull();
        return new Rejections(failure);
    }

    public Rejections with(Status.Code code, String reason) {
        assertThat(failure.getStatus().getCode()).as(failure.getMessage()).isEqualTo(code);
        ErrorInfo info = OpenServer.detail(failure, ErrorInfo.class);
        assertThat(info.getReason()).isEqualTo(reason);
        assertThat(info.getDomain()).isEqualTo("aitta.io");
        return this;
    }

    public Rejections saying(String... parts) {
        assertThat(failure.getStatus().getDescription()).contains(parts);
        return this;
    }

    public Rejections blaming(String field) {
        BadRequest bad = OpenServer.detail(failure, BadRequest.class);
        assertThat(bad.getFieldViolationsList())
                .extracting(BadRequest.FieldViolation::getField)
                .containsExactly(field);
        return this;
    }

    public Rejections toBeRetried() {
        RetryInfo retry = OpenServer.detail(failure, RetryInfo.class);
        assertThat(retry.getRetryDelay().getSeconds() + retry.getRetryDelay().getNanos())
                .isPositive();
        return this;
    }
}
