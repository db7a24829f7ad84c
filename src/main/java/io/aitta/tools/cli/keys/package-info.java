/**
 * The commands that read and write keys, including transactions, watches, import and export. Start with
 * {@link io.aitta.tools.cli.keys.KeyCommands}, which lists them and implements those for a single key.
 */
package io.aitta.tools.cli.keys;
