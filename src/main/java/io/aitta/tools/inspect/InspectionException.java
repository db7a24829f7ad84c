package io.aitta.tools.inspect;

/** A directory cannot be inspected. */
public final class InspectionException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    private final boolean inUse;

    private InspectionException(String message, boolean inUse) {
        super(message);
        this.inUse = inUse;
    }

    static InspectionException nothingThere(String message) {
        return new InspectionException(message, false);
    }

    static InspectionException inUse(String message) {
        return new InspectionException(message, true);
    }

    /** True if a running node uses the directory; false if the directory has no data to inspect. */
    public boolean isInUse() {
        return inUse;
    }
}
