package io.aitta.tools.backup;

/** The newest batch of a continuous backup's log at some point in time, with the fields of its header that a manifest needs. */
public record LogPosition(long batch, long group, long bytesBefore, long readMillis, long steadyMillis) {}
