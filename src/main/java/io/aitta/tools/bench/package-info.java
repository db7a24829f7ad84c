/**
 * Benchmarks a cluster with the core workloads of YCSB. Start with {@link io.aitta.tools.bench.Bench}, which runs a
 * {@code BenchPlan} against a {@code BenchStore} (a table) and returns a {@code BenchReport}.
 */
package io.aitta.tools.bench;
