package io.aitta.kv;

import java.util.Random;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Generates random commands. In a template, {@code <a|b>} is one of the choices, which may be nested, and {@code #} is a digit. A closing
 * parenthesis stands for the id of new stream entries.
 */
public final class CommandTemplate {
    private static final Pattern CHOICE = Pattern.compile("<([^<>]*)>|#");

    private CommandTemplate() {}

    /** Returns words that are separated by single spaces. */
    public static String expand(String template, Random random) {
        String line = template;
        while (CHOICE.matcher(line).find()) {
            line = CHOICE.matcher(line).replaceAll(choice -> {
                String[] choices = (choice.group(1) == null ? "0|1|2|3|4|5|6|7|8|9" : choice.group(1)).split("\\|", -1);
                return Matcher.quoteReplacement(choices[random.nextInt(choices.length)]);
            });
        }
        return line.replace(')', '>').replaceAll(" +", " ").trim();
    }
}
