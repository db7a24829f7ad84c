package io.aitta.integrations.compare;

import io.aitta.integrations.compare.Measurement.Result;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

/**
 * What {@link ApplicationCompare} has measured of one system.
 *
 * @param name with the version
 * @param settings what else decides its speed or its durability
 * @param conditions lines about the machine and the loads, which are the same for all systems of one run
 * @param level whether the rate had stopped rising when the warm-up ended
 * @param results without the jobs if the system cannot run BullMQ
 */
record ApplicationMeasurement(
        String name,
        String settings,
        List<String> conditions,
        double warmUpSeconds,
        boolean level,
        Map<Application, Result> results) {

    enum Application {
        JOBS("BullMQ jobs"),
        SESSIONS("web sessions renewed");

        final String label;

        Application(String label) {
            this.label = label;
        }
    }

    static ApplicationMeasurement read(Path file) throws IOException {
        return Measurement.JSON.readValue(file.toFile(), ApplicationMeasurement.class);
    }
}
