package io.aitta.cli.text;

/** Shows progress on a terminal: bars, and a block of lines that replaces the previous block. */
public final class ProgressLines {
    private static final String ERASE_BELOW = "\u001b[J";
    /** Tells the terminal to cut long lines off, so that each takes one row. */
    private static final String NO_WRAP = "\u001b[?7l";

    private static final String WRAP = "\u001b[?7h";

    private ProgressLines() {}

    /**
     * Returns a block of lines with the control codes that let it replace the last block.
     *
     * @param before the number of lines in the last block; 0: there was none
     */
    public static String over(int before, String block) {
        return (before > 0 ? "\u001b[" + before + "A\r" : "\r") + ERASE_BELOW + NO_WRAP + block + WRAP;
    }

    /** Returns a progress bar of this width, followed by the percentage. */
    public static String bar(long percent, int width) {
        int shown = (int) Math.min(100, percent);
        int filled = shown * width / 100;
        return "[" + "=".repeat(filled) + " ".repeat(width - filled) + "] " + shown + " %";
    }

    public static int lines(String block) {
        return (int) block.chars().filter(c -> c == '\n').count();
    }
}
