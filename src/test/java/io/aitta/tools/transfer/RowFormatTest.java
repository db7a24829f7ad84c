package io.aitta.tools.transfer;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import org.junit.jupiter.api.Test;

class RowFormatTest {
    @Test
    void aJsonLineMayHaveABinaryValueOf16MiB() throws IOException {
        String value = Base64.getEncoder().encodeToString(new byte[16 << 20]);
        String line = "{\"key\":\"k\",\"value\":\"" + value + "\",\"encoding\":\"base64\"}\n";

        var in = new ByteArrayInputStream(line.getBytes(StandardCharsets.UTF_8));
        var row = new RowReader(in, ReadOptions.of(RowFormat.JSONL), (notice, number) -> {}).next();

        assertThat(row.key().toStringUtf8()).isEqualTo("k");
    }
}
