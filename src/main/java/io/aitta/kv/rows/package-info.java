/**
 * How a partition is stored as sorted rows. Start with {@link io.aitta.kv.rows.RowLayout}, which defines the rows and
 * says which of them a log entry writes. {@code RowReader} is the interface through which operations read rows,
 * {@code RowBatch} holds writes that are not in the store yet, and {@code EffectsCodec} encodes the data of a log
 * entry, which a replica applies as a {@code DecodedEntry}. {@code RowCodec} serializes the rows of keys and elements.
 * {@code Chunks}, {@code Expiry} and {@code ValueTypes} interpret the row of a key, whatever its type.
 */
package io.aitta.kv.rows;
