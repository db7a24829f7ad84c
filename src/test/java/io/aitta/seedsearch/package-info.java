/**
 * The program behind {@code tools/seed-search}. Start with {@link io.aitta.seedsearch.SeedSearch}, which divides the time among
 * the methods marked {@link io.aitta.Simulator}, and gives batches of their seeds to worker JVMs.
 */
package io.aitta.seedsearch;
