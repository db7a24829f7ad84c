package io.aitta.redis.search.query;

import static java.util.Comparator.comparing;
import static java.util.Comparator.naturalOrder;
import static java.util.Comparator.nullsFirst;
import static java.util.Comparator.nullsLast;
import static java.util.Comparator.reverseOrder;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.collect.Lists;
import io.aitta.Seeds;
import io.aitta.Simulator;
import io.aitta.redis.search.query.Model.Document;
import io.aitta.redis.search.query.Model.Query;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Random;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Compares random queries over random documents with a model that scans them. */
class SearchModelTest {
    private static final int QUERIES = 60;

    @Test
    @Simulator(minSeeds = 40)
    void searchesAndAggregationsAgreeWithAModelThatScans() {
        Seeds.each(4, seed -> new World(seed).run(QUERIES));
    }

    @Test
    void theModelNoticesAnExpiredHit() {
        Seeds.find("a key that does not expire", 1, 20, seed -> {
            var world = new World(seed);
            world.fixture.redis.nowMillis = 1;
            world.run(QUERIES);
        });
    }

    @Test
    @Simulator(minSeeds = 20)
    void aGarbledQueryGetsAReplyOrAnErrorAndNeverAnException() {
        Seeds.each(2, seed -> new World(seed).garble(300));
    }

    private static final class World {
        private final Random random;
        private final Model model;
        private final SearchFixture fixture;

        /** The documents that have not expired, in the order of their writes. */
        private final List<Document> live = new ArrayList<>();

        World(long seed) {
            random = new Random(seed);
            model = new Model(random);
            fixture = new SearchFixture(Model.schema(seed % 2 == 0, seed % 4 < 2 ? "FLAT" : "HNSW", seed % 3 == 0));
            fixture.documentsPerSegment = random.nextInt(8, 50);
            for (int i = 0; i < 50; i++) {
                var document = model.document("k" + random.nextInt(40));
                model.write(fixture, document);
                live.removeIf(other -> other.key().equals(document.key()));
                int millis = List.of(0, 0, 0, 10, 10_000).get(random.nextInt(5));
                if (millis > 0) {
                    fixture.write("PEXPIRE", document.key(), millis);
                }
                if (millis != 10) {
                    live.add(document);
                }
            }
            fixture.redis.nowMillis = 1000;
        }

        void run(int queries) {
            for (int i = 0; i < queries; i++) {
                int dialect = random.nextInt(1, 3);
                float[] target = model.vector();
                var query = model.query(3, dialect, target);
                var matching = live.stream().filter(query.test()).toList();
                Object[] options = {"DIALECT", dialect, "PARAMS", 2, "v", target};
                checkRanked(query, matching, options);
                checkSorted(query, matching, options);
                checkGroups(query, matching, options);
                if (dialect == 2) {
                    checkNearest(query, matching, target, options);
                }
            }
        }

        private void checkRanked(Query query, List<Document> matching, Object[] options) {
            var reply = fixture.search(query.text(), "NOCONTENT WITHSCORES LIMIT 0 100", options);
            assertThat(reply).as(query.text()).isInstanceOf(List.class);
            var hits = Lists.partition(((List<?>) reply).subList(1, ((List<?>) reply).size()), 2);
            assertThat(hits.stream().map(hit -> (String) hit.get(0)))
                    .as(query.text())
                    .containsExactlyInAnyOrderElementsOf(Lists.transform(matching, Document::key));
            assertThat(Lists.transform(hits, hit -> Double.parseDouble((String) hit.get(1))))
                    .as(query.text())
                    .isSortedAccordingTo(reverseOrder());
            assertThat(fixture.search(query.text(), "LIMIT 0 0", options))
                    .as(query.text())
                    .isEqualTo(List.of((long) matching.size()));
        }

        private void checkSorted(Query query, List<Document> matching, Object[] options) {
            boolean descends = random.nextBoolean();
            boolean byName = random.nextInt(3) == 0;
            int offset = random.nextInt(4);
            var sorted = new ArrayList<>(descends ? Lists.reverse(matching) : matching);
            Comparator<Integer> byPrice = descends ? reverseOrder() : naturalOrder();
            sorted.sort(
                    byName
                            ? comparing(Document::key, descends ? reverseOrder() : naturalOrder())
                            : comparing(Document::price, nullsLast(byPrice)));
            var expected = new ArrayList<Object>(List.of((long) matching.size()));
            sorted.stream()
                    .skip(offset)
                    .limit(5)
                    .forEach(document -> expected.addAll(List.of(
                            document.key(),
                            document.price() == null ? List.of() : List.of("price", "" + document.price()))));
            String sort = (byName ? "name" : "price") + (descends ? " DESC" : " ASC");
            assertThat(fixture.search(
                            query.text(), "RETURN 1 price SORTBY " + sort + " LIMIT " + offset + " 5", options))
                    .as("%s by %s", query.text(), sort)
                    .isEqualTo(expected);
        }

        private void checkGroups(Query query, List<Document> matching, Object[] options) {
            var groups = new TreeMap<Integer, List<Document>>(nullsFirst(naturalOrder()));
            matching.forEach(document -> groups.computeIfAbsent(document.price(), price -> new ArrayList<>())
                    .add(document));
            var expected = new ArrayList<Object>(List.of((long) groups.size()));
            groups.forEach((price, members) -> expected.add(Arrays.asList(
                    "price",
                    price == null ? null : "" + price,
                    "n",
                    "" + members.size(),
                    "first",
                    members.get(0).key(),
                    "letters",
                    ""
                            + members.stream()
                                    .mapToInt(member -> member.key().length())
                                    .sum())));
            String steps = "APPLY strlen(@name) AS length GROUPBY 1 @price REDUCE COUNT 0 AS n"
                    + " REDUCE FIRST_VALUE 1 @name AS first REDUCE SUM 1 @length AS letters";
            assertThat(fixture.aggregate(query.text(), steps, options))
                    .as(query.text())
                    .isEqualTo(expected);
        }

        /** With more candidates than documents, a search is exact in an HNSW field too. */
        private void checkNearest(Query query, List<Document> matching, float[] target, Object[] options) {
            int count = random.nextInt(8);
            var nearest = matching.stream()
                    .filter(document -> document.vector() != null)
                    .sorted(comparing(document -> document.distanceTo(target)))
                    .limit(count)
                    .toList();
            var expected = new ArrayList<Object>(List.of((long) nearest.size()));
            nearest.forEach(document ->
                    expected.addAll(List.of(document.key(), List.of("d", "" + (int) document.distanceTo(target)))));
            boolean hasGraph = fixture.schema
                    .field("vector")
                    .orElseThrow()
                    .vector()
                    .algorithm()
                    .name()
                    .equals("HNSW");
            String knn =
                    query.text() + "=>[KNN " + count + " @vector $v " + (hasGraph ? "EF_RUNTIME 99 " : "") + "AS d]";
            assertThat(fixture.search(knn, "RETURN 1 d SORTBY d", options))
                    .as(knn)
                    .isEqualTo(expected);
            // A narrow search of the graph may miss the nearest, but still returns as many documents that match.
            var approximate = fixture.keys(query.text() + "=>[KNN " + count + " @vector $v]", "PARAMS", 2, "v", target);
            assertThat(approximate).hasSameSizeAs(nearest).isSubsetOf(Lists.transform(matching, Document::key));
        }

        /** The fixture turns only an error reply into a value, so any other exception fails the test. */
        void garble(int queries) {
            var pieces = List.of("(){}[]|-~:;%*\"'@$\\=<>! ,0".split(""));
            var expressions = List.of(
                    "@price*2^-1%3>=1&&!exists(@name)",
                    "format('%s-%s',substr(@name,-1,5),split(@tags,',',' '))",
                    "timefmt(parsetime('2026-01-02','%F')+@price,'%j %b')",
                    "case(contains(lower(@title),'r'),geodistance(@place,1,2),log2(month(1e9)))");
            for (int i = 0; i < queries; i++) {
                float[] target = model.vector();
                String query = model.query(2, 2, target).text() + (i % 3 == 0 ? "=>[KNN 2 @vector $v AS d]" : "");
                var texts = Stream.of(query, expressions.get(i % expressions.size()))
                        .map(StringBuilder::new)
                        .toList();
                for (var text : texts) {
                    int at = random.nextInt(text.length());
                    text.replace(at, at + random.nextInt(3), pieces.get(random.nextInt(pieces.size())));
                }
                var replies = List.of(
                        fixture.search(
                                texts.get(0).toString(), "SLOP 1", "DIALECT", 1 + i % 3, "PARAMS", 2, "v", target),
                        fixture.aggregate("@price:[-9 9]", "APPLY", texts.get(1), "AS", "x", "GROUPBY", 1, "@x"));
                assertThat(replies)
                        .allMatch(reply ->
                                reply instanceof List || reply.toString().startsWith("-"));
            }
        }
    }
}
