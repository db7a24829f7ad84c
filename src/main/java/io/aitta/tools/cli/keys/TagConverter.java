package io.aitta.tools.cli.keys;

import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.TypeConversionException;

/** Rejects an empty {@code --tag}, such as an unset shell variable gives. No key has that tag. */
final class TagConverter implements ITypeConverter<String> {
    @Override
    public String convert(String tag) {
        if (tag.isEmpty()) {
            throw new TypeConversionException("a hash tag cannot be empty");
        }
        return tag;
    }
}
