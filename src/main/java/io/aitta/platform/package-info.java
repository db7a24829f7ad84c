/**
 * What every part of a node needs from its process and its surroundings: settings and the data directory ({@code config}),
 * tokens and TLS ({@code security}), the view of the other nodes ({@code health}), the time ({@code time}), meters ({@code metrics}), and the adapters
 * for the internals of libraries ({@code internals}). These packages know neither partitions nor ports.
 */
package io.aitta.platform;
