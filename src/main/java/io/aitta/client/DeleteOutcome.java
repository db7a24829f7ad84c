package io.aitta.client;

/** The outcome of one key of {@link AittaTable#multiDelete(java.util.List)}. */
public sealed interface DeleteOutcome {
    /** @param existed whether the key existed */
    record Deleted(boolean existed) implements DeleteOutcome {}

    /** The key was not removed, or the outcome is unknown: see {@link AittaException}. */
    record Failed(AittaException error) implements DeleteOutcome {}
}
