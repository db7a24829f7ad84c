package io.aitta.tools.cli.command;

import java.util.ArrayList;
import java.util.List;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.TypeConversionException;

/** The output formats. */
enum Output {
    /** Human-readable text, also suitable for simple pipes. */
    TEXT,
    /** One JSON document in one line, with stable field names. */
    JSON;

    /** The possible values of {@code --output}. */
    static final class Formats extends ArrayList<String> {
        Formats() {
            super(List.of("text", "json"));
        }
    }

    /** Reads {@code text} or {@code json}. */
    static final class Converter implements ITypeConverter<Output> {
        @Override
        public Output convert(String text) {
            return switch (text) {
                case "text" -> TEXT;
                case "json" -> JSON;
                default -> throw new TypeConversionException("'" + text + "' is neither text nor json");
            };
        }
    }
}
