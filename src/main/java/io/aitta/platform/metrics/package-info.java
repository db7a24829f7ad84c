/**
 * The metrics of a node: its Prometheus registry, the meters that other packages record to, the slow log, and the data
 * of {@code aitta info}. Start at {@link io.aitta.platform.metrics.Metrics}; docs/reference/metrics.md lists every metric.
 */
package io.aitta.platform.metrics;
