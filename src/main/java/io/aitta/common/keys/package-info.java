/** The keys that a grant includes. They are protobuf's byte strings, which the parent package avoids because Raft depends on it. */
package io.aitta.common.keys;
