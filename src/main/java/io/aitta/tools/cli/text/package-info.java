/**
 * Formats and parses what users read and type: tables, JSON, progress bars, durations and sizes. Start with
 * {@link io.aitta.tools.cli.text.TextTable} and {@link io.aitta.tools.cli.text.Json}, the two output formats.
 */
package io.aitta.tools.cli.text;
