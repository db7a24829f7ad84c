package io.aitta.integrations.compare;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.integrations.compare.Report.Result;
import io.aitta.integrations.compare.Report.Row;
import io.aitta.integrations.compare.Report.Section;
import java.io.StringReader;
import java.util.List;
import javax.xml.xpath.XPathFactory;
import org.junit.jupiter.api.Test;
import org.xml.sax.InputSource;

class ReportTest {
    private static final Row WRITES = new Row(
            "writes",
            new Result(10_000, 1_500, 20_000, 0),
            List.of(new Result(40_012, 400, 3_000, 0), new Result(2_500, 6_000, 90_000, 7)));
    private static final Report REPORT = new Report(
            List.of(1, 16),
            List.of(new Section("etcd 3.4", "gRPC", List.of(WRITES), "- A note.\n")),
            List.of("2 cores <A & B>"));

    @Test
    void theTableShowsGainsLossesAndFailures() {
        assertThat(REPORT.markdown())
                .startsWith("2 cores")
                .endsWith(
                        """
                | load | etcd 3.4 | Aitta, 1 partition | ratio | Aitta, 16 partitions | ratio |
                | --- | ---: | ---: | ---: | ---: | ---: |
                | writes | 10,000/s (1.5, 20.0) | 40,000/s (0.4, 3.0) | **4.0×** | 2,500/s, 7 FAILED (6.0, 90.0) | **0.25×** |

                - A note.
                """);
    }

    @Test
    void theChartStatesMachineVersionsPartitionsAndFailures() throws Exception {
        assertThat(inChart("/*")).contains("2 cores <A & B>", "etcd 3.4", "16 partitions", "0.25× 2,500/s, 7 FAILED");
    }

    @Test
    void aLossExtendsAsFarToTheLeftAsAnEqualGainToTheRight() throws Exception {
        String gain = "//*[@class='s0'][last()]";
        String loss = "//*[@class='s1'][last()]";
        assertThat(inChart("//*[@class='parity']/@x1"))
                .isEqualTo(inChart(gain + "/@x"))
                .isEqualTo(inChart(loss + "/@x + " + loss + "/@width"));
        assertThat(inChart(loss + "/@width"))
                .isEqualTo(inChart(gain + "/@width"))
                .asInt()
                .isGreaterThan(100);
    }

    private static String inChart(String path) throws Exception {
        return XPathFactory.newInstance()
                .newXPath()
                .evaluate(path, new InputSource(new StringReader(Chart.svg(REPORT))));
    }
}
