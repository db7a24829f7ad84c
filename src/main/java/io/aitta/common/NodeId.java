package io.aitta.common;

/**
 * The stable name of a node. It is stored in the node's data directory, and stays the same when the node's address
 * changes.
 *
 * @param value 1 to 40 characters: a to z, 0 to 9 and '-', starting with a letter or a digit
 */
public record NodeId(String value) implements Comparable<NodeId> {
    private static final int MAX_LENGTH = 40;

    /** @throws IllegalArgumentException if {@code value} does not have the form above; the message explains the form */
    public NodeId {
        if (!isLegal(value)) {
            throw new IllegalArgumentException("node id '" + value
                    + "' is not 1 to 40 characters of a-z, 0-9 and '-', beginning with a letter or a digit");
        }
    }

    /** No regular expression, because every node checks the id of every replica in each topology that it receives. */
    private static boolean isLegal(String value) {
        for (int i = 0; i < value.length(); i++) {
            char c = value.charAt(i);
            if (!(c >= 'a' && c <= 'z' || c >= '0' && c <= '9' || c == '-' && i > 0)) {
                return false;
            }
        }
        return !value.isEmpty() && value.length() <= MAX_LENGTH;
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
