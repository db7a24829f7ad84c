/**
 * The command's side of a load, which replaces a whole table: see {@code io.aitta.partition.load}. Start with
 * {@link io.aitta.tools.transfer.load.TableLoader}. A source whose rows are in another order puts them through a {@code RowSorter}.
 */
package io.aitta.tools.transfer.load;
