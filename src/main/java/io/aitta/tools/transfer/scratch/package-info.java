/** Temporary files of imports and restores, for rows that may not fit into memory. */
package io.aitta.tools.transfer.scratch;
