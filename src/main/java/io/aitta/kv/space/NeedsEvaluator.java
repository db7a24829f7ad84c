package io.aitta.kv.space;

/**
 * Ends a read attempt whose request must run on the primary's evaluator after all, for example because a script has
 * called a write command. The attempt has had no effect. Neither a transaction nor a script catches this exception.
 */
public final class NeedsEvaluator extends RuntimeException {
    private static final long serialVersionUID = 1L;

    private final boolean mayRecur;

    /** @param mayRecur whether the cause is in the request, so that later calls of its scripts probably end the same way */
    public NeedsEvaluator(boolean mayRecur) {
        super("the request must run as a write", null, false, false);
        this.mayRecur = mayRecur;
    }

    public boolean mayRecur() {
        return mayRecur;
    }
}
