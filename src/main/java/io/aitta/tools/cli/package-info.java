/**
 * The {@code aitta} command line. Start with {@link io.aitta.tools.cli.Aitta}, the entry point, and {@code Cli}, which parses
 * and runs one command for both the process and the prompt. {@code Subcommands} lists the commands.
 *
 * <p>Commands parse options and print results. The larger ones leave their work to the packages {@code backup},
 * {@code transfer}, {@code bench} and {@code inspect}, which do not depend on the command line.
 */
package io.aitta.tools.cli;
