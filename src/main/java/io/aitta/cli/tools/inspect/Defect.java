package io.aitta.cli.tools.inspect;

/**
 * Corruption that was found.
 *
 * @param partition such as {@code users@3/0}; empty if it concerns no single partition
 * @param where a description of the corrupt row or file
 */
public record Defect(String partition, String where, String what) {}
