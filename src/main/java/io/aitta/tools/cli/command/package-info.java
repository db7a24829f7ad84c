/**
 * What all commands share: global options, streams, clients, exit codes, polling and progress. Start with
 * {@link io.aitta.tools.cli.command.CliCommand}, the base class of most commands.
 */
package io.aitta.tools.cli.command;
