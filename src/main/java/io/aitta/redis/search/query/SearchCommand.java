package io.aitta.redis.search.query;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.Arguments;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.search.fields.IndexView;
import io.aitta.redis.search.fields.QueryBudget;
import io.aitta.redis.search.query.match.Matches;
import io.aitta.redis.search.query.rows.Column;
import io.aitta.redis.search.query.rows.Columns;
import io.aitta.redis.search.query.rows.Documents;
import io.aitta.redis.search.query.rows.Row;
import io.aitta.redis.search.query.rows.Sorter;
import io.aitta.redis.search.query.rows.Value;
import io.aitta.redis.search.query.syntax.Decimals;
import io.aitta.redis.search.schema.SchemaField;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** One call of FT.SEARCH. */
final class SearchCommand {

    private final IndexView view;
    private final QueryBudget budget;
    private final Selection selection;
    private final Matches matches;
    private final Documents documents;
    private boolean showsContent = true;
    private boolean showsScores;
    private boolean showsSortKeys;
    private long offset;
    private long count = 10;

    /** The arguments of RETURN; null if the whole document is returned. */
    private @Nullable List<String> returned;

    /** Null if hits are ranked by their scores. */
    private @Nullable String sortName;

    private boolean descends;

    SearchCommand(Arguments call, IndexView view, QueryBudget budget) {
        this.view = view;
        this.budget = budget;
        this.selection = new Selection(view, budget);
        for (var options = new Options(call, 3); options.hasNext(); ) {
            read(options.name(), options);
        }
        this.matches = selection.select(call.bytes(2));
        this.documents = new Documents(view, budget, selection.dialect());
    }

    private void read(String option, Options options) {
        switch (option) {
            case "NOCONTENT" -> showsContent = false;
            case "WITHSCORES" -> showsScores = true;
            case "WITHSORTKEYS" -> showsSortKeys = true;
            case "FILTER" -> selection.readNumericFilter(options);
            case "GEOFILTER" -> selection.readGeoFilter(options);
            case "RETURN" -> {
                returned = options.countedNames(option);
                showsContent &= !returned.isEmpty();
            }
            case "LIMIT" -> {
                offset = options.rows(option);
                count = options.rows(option);
            }
            case "SORTBY" -> {
                if (sortName != null) {
                    throw new RedisException("Multiple SORTBY steps are not allowed");
                }
                sortName = Property.withoutAt(options.text(option));
                descends = !options.accept("ASC") && options.accept("DESC");
            }
            default -> selection.read(option, options);
        }
    }

    RedisReply run(boolean isResp3) {
        var results = new Results(isResp3);
        var sortColumn = sortName == null ? null : sortColumn(sortName);
        var content = content();
        if (count == 0) {
            return results.build(matches.count());
        }
        var sorter = new Sorter(budget);
        sorter.limit(offset, count);
        boolean ranksByScore = sortColumn == null && (!matches.isNearest() || matches.hasWords());
        if (sortColumn != null) {
            sorter.addKey(new Sorter.Key(sortColumn, descends));
        }
        if (ranksByScore) {
            sorter.addKey(new Sorter.Key(Pipeline.SCORE, true, false));
        }
        if (sortColumn == null && matches.isNearest()) {
            sorter.addKey(new Sorter.Key(Pipeline.distance(0), false));
        }
        var meter = new Results.Meter(budget);
        long total = Pipeline.run(matches, ranksByScore || showsScores, List.of(sorter), row -> {
            results.add(Results.ID, meter.charge(Replies.bulk(row.hit().key())));
            if (showsScores) {
                results.add(Results.SCORE, meter.charge(Replies.number(row.hit().score())));
            }
            if (showsSortKeys) {
                results.add(Results.SORT_KEY, meter.charge(sortKey(sortColumn, row)));
            }
            if (showsContent) {
                results.add(Results.PROPERTIES, meter.properties(content, row));
            }
            results.endResult();
        });
        return results.build(total);
    }

    private Column sortColumn(String name) {
        int distance = matches.distanceNames().indexOf(name);
        if (distance >= 0) {
            return Pipeline.distance(distance);
        }
        return view.schema()
                .field(name)
                .map(documents::indexed)
                .orElseThrow(() -> new RedisException("Property `" + name + "` not loaded nor in schema"));
    }

    /** Redis marks a number with {@code #}, and a string with {@code $}. A number that it loads with the whole hash is a string. */
    private RedisReply sortKey(@Nullable Column column, Row row) {
        var value = column == null ? null : column.get(row);
        if (sortName == null || value == null || value == Value.Null.INSTANCE) {
            return Replies.NIL;
        }
        boolean isLoaded = showsContent
                && returned == null
                && !view.schema().isJson()
                && view.schema()
                        .field(sortName)
                        .filter(field -> !field.has(SchemaField.Flag.SORTABLE))
                        .isPresent();
        return value instanceof Value.Numeric numeric
                ? Replies.bulk((isLoaded ? "$" : "#") + Decimals.format(numeric.number(), 17))
                : Replies.bulk(ByteString.copyFromUtf8("$").concat(value.toText()));
    }

    /** As in Redis, the distances come first, and without RETURN the field of SORTBY precedes the document. */
    private Columns content() {
        var columns = new Columns(view.schema(), documents);
        var distances = matches.distanceNames();
        if (returned == null) {
            Pipeline.addDistances(matches, columns);
            if (sortName != null && !columns.has(sortName)) {
                columns.put(sortName, documents.column(sortName, true));
            }
            columns.loadAll();
            return columns;
        }
        distances.stream()
                .filter(returned::contains)
                .forEach(name -> columns.put(name, Pipeline.distance(distances.indexOf(name))));
        for (var property : Property.list("RETURN", returned)) {
            int distance = distances.indexOf(property.source());
            columns.put(
                    property.name(),
                    distance >= 0
                            ? Pipeline.distance(distance)
                            : property.source().equals(Columns.KEY)
                                    ? row -> Value.of(row.hit().key())
                                    : documents.column(property.source(), true));
        }
        return columns;
    }
}
