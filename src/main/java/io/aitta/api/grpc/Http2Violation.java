package io.aitta.api.grpc;

/** A client broke the HTTP/2 protocol or exceeded a limit, so its connection is closed. The client gets the reason. */
final class Http2Violation extends Exception {
    private static final long serialVersionUID = 1;

    /** One of the error codes in {@link Http2Frames}. */
    final int errorCode;

    final String reason;

    Http2Violation(int errorCode, String reason) {
        super(reason, null, false, false);
        this.errorCode = errorCode;
        this.reason = reason;
    }
}
