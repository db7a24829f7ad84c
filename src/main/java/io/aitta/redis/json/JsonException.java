package io.aitta.redis.json;

/** A JSON text, a path or an edit is invalid. The message is that of a Redis error, without the code ERR. */
public class JsonException extends IllegalArgumentException {
    private static final long serialVersionUID = 1L;

    private final String message;

    public JsonException(String message) {
        super(message);
        this.message = message;
    }

    /** Never null, unlike the message of other exceptions. */
    @Override
    public String getMessage() {
        return message;
    }

    /** The request is valid in Redis, but exceeds a limit of Aitta. */
    public static final class Limit extends JsonException {
        private static final long serialVersionUID = 1L;

        Limit(String message) {
            super(message);
        }
    }
}
