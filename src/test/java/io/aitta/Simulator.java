package io.aitta;

import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Marks a test method that {@code tools/seed-search} runs with fresh seeds. The method takes its seeds from {@link Seeds#each},
 * or is a jqwik property. It must need no other program, and must pass however little CPU time it gets.
 *
 * <p>The fast tier also runs the method, unless it has the tag {@code slow}. The slow tier leaves it to the search.
 */
@Retention(RetentionPolicy.RUNTIME)
@Target(ElementType.METHOD)
public @interface Simulator {
    /** The consecutive seeds that every search runs, even if they exceed its budget. They must cover all variants. */
    int minSeeds() default 1;

    /** Each class has an equal share of the CPU time, which its methods divide. The weight multiplies this method's part. */
    int weight() default 1;
}
