package io.aitta.tools.inspect;

/**
 * Corruption that was found.
 *
 * @param partition the affected partition, such as {@code users@3/0}; empty if the defect concerns no single partition
 * @param where a description of the corrupt row or file
 */
public record Defect(String partition, String where, String what) {}
