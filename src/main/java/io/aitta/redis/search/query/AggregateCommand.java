package io.aitta.redis.search.query;

import com.google.common.base.Ascii;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.Arguments;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.search.fields.IndexView;
import io.aitta.redis.search.fields.QueryBudget;
import io.aitta.redis.search.query.match.Matches;
import io.aitta.redis.search.query.rows.Columns;
import io.aitta.redis.search.query.rows.Computations;
import io.aitta.redis.search.query.rows.Documents;
import io.aitta.redis.search.query.rows.Grouper;
import io.aitta.redis.search.query.rows.Sorter;
import io.aitta.redis.search.query.rows.Stage;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * One call of FT.AGGREGATE. The steps are first read, and then turned into stages, because the properties that they use
 * depend on the query, which depends on options that may come last.
 *
 * <p>As in Redis, LIMIT joins the latest SORTBY since the latest GROUPBY, even if other steps stand between them.
 */
final class AggregateCommand {

    /** Each step adds frames to the stack on which a row passes through the pipeline. */
    static final int MAX_STEPS = 256;

    /** The rows that SORTBY keeps without MAX or LIMIT, as in Redis. */
    private static final int DEFAULT_SORTED_ROWS = 10;

    private final QueryBudget budget;
    private final Selection selection;
    private final Matches matches;
    private final Documents documents;
    private final Columns columns;
    private final int indexSize;
    private final List<Runnable> steps = new ArrayList<>();
    private final List<Stage> stages = new ArrayList<>();
    private boolean addsScores;

    /** The stage that a SORTBY or LIMIT joins; null if there is none since the latest GROUPBY. */
    private @Nullable Sorter sorter;

    /** Null without WITHCURSOR. */
    private Cursors.@Nullable Settings cursor;

    AggregateCommand(Arguments call, IndexView view, QueryBudget budget) {
        this.budget = budget;
        this.selection = new Selection(view, budget);
        for (var options = new Options(call, 3); options.hasNext(); ) {
            read(options.name(), options);
            if (steps.size() > MAX_STEPS) {
                throw RedisException.limit("the aggregation has more than " + MAX_STEPS + " steps");
            }
        }
        this.matches = selection.select(call.bytes(2));
        this.documents = new Documents(view, budget, selection.dialect());
        this.columns = new Columns(view.schema(), documents);
        this.indexSize = view.reader().maxDoc();
        buildStages();
    }

    private void read(String option, Options options) {
        switch (option) {
            case "LOAD" -> readLoad(options);
            case "GROUPBY" -> readGroupBy(options);
            case "SORTBY" -> readSortBy(options);
            case "ADDSCORES" -> addsScores = true;
            case "WITHCURSOR" -> cursor = Cursors.Settings.read(options);
            case "APPLY" -> {
                String expression = options.text(option);
                String name = options.accept("AS") ? options.text("AS") : expression;
                steps.add(() -> stages.add(Computations.apply(expression, name, columns, budget)));
            }
            case "FILTER" -> {
                String expression = options.text(option);
                steps.add(() -> stages.add(Computations.filter(expression, columns, budget)));
            }
            case "LIMIT" -> {
                long offset = options.rows(option);
                long count = options.rows(option);
                steps.add(() -> sorter().limit(offset, count));
            }
            default -> selection.read(option, options);
        }
    }

    private void readLoad(Options options) {
        if (options.accept("*")) {
            steps.add(() -> columns.loadAll());
            return;
        }
        var properties = Property.list("LOAD", options.countedNames("LOAD"));
        steps.add(() -> properties.forEach(property -> {
            if (!columns.has(property.name())) {
                columns.load(property.source(), property.name());
            }
        }));
    }

    private void readGroupBy(Options options) {
        var names = new ArrayList<String>();
        for (String name : options.countedNames("GROUPBY")) {
            if (!name.startsWith("@")) {
                throw Options.badArguments("GROUPBY", "Unknown property `" + name + "`. Did you mean `@" + name + "`?");
            }
            names.add(name.substring(1));
        }
        var reductions = new ArrayList<Grouper.Reduction>();
        while (reductions.size() < Options.MAX_LIST && options.accept("REDUCE")) {
            String function = options.text("REDUCE");
            var arguments = options.countedNames(function);
            String name = options.accept("AS") ? options.text("AS") : defaultName(function, arguments);
            reductions.add(new Grouper.Reduction(function, arguments, name));
        }
        steps.add(() -> {
            endSorter();
            stages.add(new Grouper(names, reductions, columns, budget));
        });
    }

    private static String defaultName(String function, List<String> arguments) {
        String joined = arguments.stream().map(Property::withoutAt).collect(Collectors.joining(","));
        return Ascii.toLowerCase("__generated_alias" + function + joined);
    }

    private void readSortBy(Options options) {
        var arguments = options.countedNames("SORTBY");
        long max = options.accept("MAX") ? options.rows("MAX") : 0;
        steps.add(() -> {
            if (sorter != null && sorter.hasKeys()) {
                endSorter();
            }
            var current = sorter();
            for (int i = 0; i < arguments.size(); i++) {
                String name = arguments.get(i);
                if (!name.startsWith("@")) {
                    throw new RedisException("MISSING ASC or DESC after sort field (" + name + ")");
                }
                String direction = i + 1 < arguments.size() ? arguments.get(i + 1) : "";
                boolean descends = direction.equalsIgnoreCase("DESC");
                i += descends || direction.equalsIgnoreCase("ASC") ? 1 : 0;
                var column = columns.find(name.substring(1))
                        .orElseThrow(() ->
                                new RedisException("Property `" + name.substring(1) + "` not loaded nor in schema"));
                current.addKey(new Sorter.Key(column, descends));
            }
            if (max > 0) {
                current.limit(0, max);
            }
        });
    }

    private Sorter sorter() {
        if (sorter == null) {
            sorter = new Sorter(budget);
            stages.add(sorter);
        }
        return sorter;
    }

    private void endSorter() {
        if (sorter != null && sorter.hasKeys() && !sorter.isLimited()) {
            sorter.limit(0, DEFAULT_SORTED_ROWS);
        }
        sorter = null;
    }

    /**
     * Without SORTBY, rows come nearest first or in the order of their writes. So pages agree between calls. A cursor stays
     * in one snapshot, so it can follow the order of the index, which needs no sorting.
     */
    private void buildStages() {
        Pipeline.addDistances(matches, columns);
        if (addsScores) {
            columns.put("__score", Pipeline.SCORE);
        }
        if (matches.isNearest()) {
            var nearestFirst = new Sorter(budget);
            nearestFirst.addKey(new Sorter.Key(Pipeline.distance(0), false));
            stages.add(nearestFirst);
        }
        steps.forEach(Runnable::run);
        if (cursor == null && isStreaming()) {
            sorter();
        }
        endSorter();
    }

    private boolean isStreaming() {
        return stages.stream().noneMatch(stage -> stage instanceof Sorter || stage instanceof Grouper);
    }

    /** See {@link Searches#run} for the parameters. */
    RedisReply run(boolean isResp3, Cursors cursors, String table, Supplier<Runnable> retainView) {
        if (cursor != null) {
            long held = budget.heldBytes();
            long count = isStreaming() ? matches.count() : 0;
            budget.release(budget.heldBytes() - held);
            var rows = Pipeline.open(matches.hits(addsScores), count, stages);
            return cursors.open(
                    table, new Cursor(rows, columns, documents, budget, indexSize, retainView.get()), cursor, isResp3);
        }
        var meter = new Results.Meter(budget);
        var results = new Results(isResp3);
        long total = Pipeline.run(matches, addsScores, stages, row -> {
            results.add(Results.PROPERTIES, meter.properties(columns, row));
            results.endResult();
        });
        return results.build(total);
    }
}
