/**
 * Loads and validates a node's settings, and manages its data directory. Start at
 * {@link io.aitta.platform.config.Settings}; {@code reference.conf} documents every key.
 */
package io.aitta.platform.config;
