/**
 * The JSON type. Start with {@link io.aitta.redis.json.JsonDocument}, which reads and writes the document at a key. Its
 * commands are in {@code redis.commands.json}.
 *
 * <p>A document is stored as <em>canonical text</em>: without white space or repeated names, and with one spelling for
 * each string and number. {@code JsonInput} turns a client's text into that form, so stored text needs no validation.
 * A {@code JsonValue} is a range of canonical text that is split into its children only when a {@code JsonPath} enters
 * it. So a command creates objects only for the containers on its path, and copies all other text unchanged.
 *
 * <p>{@code Pieces} cuts the text into rows at positions that depend on the content, so that a write logs only the
 * rows around its changes. All work is charged to a {@code JsonBudget}.
 */
package io.aitta.redis.json;
