package io.aitta.integrations.compare;

import io.aitta.tools.cli.command.Numbers;
import io.aitta.tools.cli.text.ByteSizes;
import java.nio.file.Path;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.Option;
import picocli.CommandLine.TypeConversionException;

/** The options that the measurements with gigabytes have in common. */
final class LargeOptions {
    @Option(
            names = "--random-percent",
            paramLabel = "N",
            defaultValue = "5",
            description = "The share of the keys that are loaded in random order, after the others in key order. With "
                    + "100, loading takes several times as long (default: ${DEFAULT-VALUE}).")
    private int randomPercent;

    @Option(
            names = "--output",
            paramLabel = "DIR",
            description = "For the results and the servers' output (default: target/compare).")
    Path output = Compare.HOME.resolve("target/compare");

    @Option(
            names = "--data-dir",
            paramLabel = "DIR",
            description = "For the servers' temporary data, on the disk to measure (default: target/compare).")
    Path dataDir = output;

    @Option(
            names = {"-h", "--help"},
            usageHelp = true,
            description = "Show this help.")
    private boolean help;

    /** @param bytes the size of all keys and values */
    Dataset dataset(long bytes) {
        Numbers.checkWithin("--random-percent", randomPercent, 0, 100);
        return new Dataset(bytes / Dataset.ENTRY_BYTES, randomPercent);
    }

    static final class Size implements ITypeConverter<Long> {
        @Override
        public Long convert(String text) {
            long bytes = ByteSizes.parse(text).orElse(0);
            if (bytes < 1 << 20) {
                throw new TypeConversionException(
                        "'" + text + "' is not a size of at least 1MiB, such as 1536MiB or 20GiB");
            }
            return bytes;
        }
    }
}
