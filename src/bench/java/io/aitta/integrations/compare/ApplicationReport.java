package io.aitta.integrations.compare;

import com.google.common.collect.Maps;
import io.aitta.integrations.compare.ApplicationMeasurement.Application;
import io.aitta.integrations.compare.Measurement.Result;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Collectors;

/** The results of {@code tools/compare applications}, as a table. */
record ApplicationReport(Map<Contender, ApplicationMeasurement> measurements) {
    /** In the order of the columns and the bars. */
    static final List<Contender> SYSTEMS = List.of(Contender.AITTA_1, Contender.REDIS_1, Contender.KVROCKS_1);

    /** What a reader must know about the run. */
    private List<String> notes() {
        var notes = measurements.values().stream()
                .flatMap(measured -> measured.conditions().stream())
                .distinct()
                .collect(Collectors.toCollection(ArrayList::new));
        Report.addList(notes, "", measurements.values().stream().map(ApplicationMeasurement::name));
        Report.addList(
                notes,
                "Still getting faster when the time for the warm-up was over: ",
                measurements.values().stream()
                        .filter(measured -> !measured.level())
                        .map(ApplicationMeasurement::name));
        Report.addList(
                notes,
                "Cannot run BullMQ, because it rejects XADD with approximate trimming: ",
                measurements.values().stream()
                        .filter(measured -> !measured.results().containsKey(Application.JOBS))
                        .map(ApplicationMeasurement::name));
        Report.addList(notes, "Failed or not run: ", SYSTEMS.stream().filter(one -> !measurements.containsKey(one)));
        return notes;
    }

    String markdown() {
        var text = new StringBuilder(String.join("\n", notes()));
        text.append("\nA cell has the jobs or sessions per second " + Result.LEGEND + ".\n");
        text.append("A ratio above 1 means that Aitta is faster.\n\n");
        Report.header(text, List.of("application", "Aitta", "Redis", "ratio", "Kvrocks", "ratio"));
        for (Application application : Application.values()) {
            var cells = new ArrayList<>(List.of(application.label));
            Optional<Result> aitta = result(Contender.AITTA_1, application);
            for (Contender system : SYSTEMS) {
                Optional<Result> result = result(system, application);
                cells.add(result.map(Result::text).orElse(Report.NOTHING));
                if (system != Contender.AITTA_1) {
                    cells.add(Report.times(
                            aitta.flatMap(own -> result.map(other -> own.perSecond() / other.perSecond()))));
                }
            }
            Report.row(text, cells);
        }
        text.append('\n');
        for (var measured : measurements.values()) {
            text.append(Report.format(
                    "- %s: %s; %.0f s of warm-up.\n", measured.name(), measured.settings(), measured.warmUpSeconds()));
        }
        return text.toString();
    }

    /** The results of the systems that have run an application. */
    Map<Contender, Result> results(Application application) {
        var all = Maps.transformValues(
                measurements, measured -> measured.results().get(application));
        return Maps.filterValues(all, Objects::nonNull);
    }

    private Optional<Result> result(Contender system, Application application) {
        return Optional.ofNullable(results(application).get(system));
    }
}
