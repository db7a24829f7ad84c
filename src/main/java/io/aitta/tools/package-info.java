/**
 * The command {@code aitta} and the programs behind it. Start with {@link io.aitta.tools.cli.Aitta}. {@code backup}, {@code s3},
 * {@code transfer} and {@code bench} are clients of a cluster, and {@code inspect} reads the files of a stopped node. A node
 * uses none of these packages.
 */
package io.aitta.tools;
