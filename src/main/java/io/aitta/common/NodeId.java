package io.aitta.common;

import java.util.regex.Pattern;

/**
 * The stable name of a node. It is stored in the node's data directory, and stays the same when the node's address
 * changes.
 *
 * @param value 1 to 40 characters: a to z, 0 to 9 and '-', starting with a letter or a digit
 */
public record NodeId(String value) implements Comparable<NodeId> {
    private static final Pattern LEGAL = Pattern.compile("[a-z0-9][a-z0-9-]{0,39}");

    /** @throws IllegalArgumentException if {@code value} does not have the form above; the message explains the form */
    public NodeId {
        if (!LEGAL.matcher(value).matches()) {
            throw new IllegalArgumentException("node id '" + value
                    + "' is not 1 to 40 characters of a-z, 0-9 and '-', beginning with a letter or a digit");
        }
    }

    @Override
    public int compareTo(NodeId other) {
        return value.compareTo(other.value);
    }

    @Override
    public String toString() {
        return value;
    }
}
