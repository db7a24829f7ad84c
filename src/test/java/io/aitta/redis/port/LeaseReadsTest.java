package io.aitta.redis.port;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.api.FakeTopology;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.platform.security.PortSecurity;
import io.aitta.proto.v1.ReadConsistency;
import io.aitta.proto.v1.TableOptions;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** The Redis port trusts a primary's lease only in a table that has chosen so. */
class LeaseReadsTest {
    @ParameterizedTest
    @EnumSource(mode = EnumSource.Mode.EXCLUDE, names = "UNRECOGNIZED")
    void commandsAndScriptsThatReadFollowOnlyTheTableDefaultLease(ReadConsistency ofTable) throws Exception {
        var options =
                TableOptions.newBuilder().setDefaultReadConsistency(ofTable).build();
        var expected = ofTable == ReadConsistency.READ_CONSISTENCY_LEASE ? ReadLevel.LEASE : ReadLevel.STRONG;
        try (var open = new OpenRedisServer(FakeTopology.of(3, "default", 1, options), PortSecurity.NONE, 10);
                var client = open.client()) {
            client.call("GET", "a");
            assertThat(open.partitions.lastLevel).isEqualTo(expected);

            open.partitions.lastLevel = null;
            client.call("EVAL_RO", "return redis.call('GET', KEYS[1])", "1", "a");
            assertThat(open.partitions.lastLevel).isEqualTo(expected);
        }
    }
}
