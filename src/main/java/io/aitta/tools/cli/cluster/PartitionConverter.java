package io.aitta.tools.cli.cluster;

import com.google.common.primitives.Ints;
import io.aitta.common.PartitionId;
import io.aitta.tools.cli.text.Text;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.TypeConversionException;

/** Parses a PARTITION argument. The coordinator's number is accepted too, because JSON output has it. */
final class PartitionConverter implements ITypeConverter<Integer> {
    static final String HELP = "The number of the partition, from 0, or 'coordinator'.";

    @Override
    public Integer convert(String word) {
        if (word.equals(PartitionId.COORDINATOR_LABEL)) {
            return PartitionId.COORDINATOR;
        }
        Integer number = Ints.tryParse(word);
        if (number == null || number < 0 || number > PartitionId.COORDINATOR) {
            throw new TypeConversionException(
                    Text.quote(word) + " is not 0 to " + (PartitionId.COORDINATOR - 1) + " or 'coordinator'");
        }
        return number;
    }
}
