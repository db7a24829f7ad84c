package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.node.ObjectNode;
import io.aitta.Await;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** The dashboard on a small touch screen. */
@Tag("packaging")
class DashboardPhoneIT extends DashboardInBrowser {
    private void openOnAPhone() {
        page.size(390, 844, true);
        open();
    }

    /** Whether an element is on the screen, with nothing of another element over its middle. */
    private static String isInSight(String selector) {
        return "[one('%s')].every((it) => { const box = it.getBoundingClientRect();".formatted(selector)
                + " return it.contains(document.elementFromPoint(box.x + box.width / 2, box.y + box.height / 2)); })";
    }

    @Test
    void aTapOnAChartShowsTheValuesOfThatTime() {
        openOnAPhone();
        page.await("said('#chart-throughput .value').endsWith('/s')");
        Await.until("a tap chooses a time", CLIENT_LIMIT, () -> {
            page.tap("#chart-throughput .plot");
            return Await.isSo(Duration.ofSeconds(2), () -> focused().equals("plot"))
                    && page.text("#chart-throughput .when").matches("\\d\\d:\\d\\d:\\d\\d");
        });
        page.screenshot(Path.of("target", "phone-chart.png"));
    }

    @Test
    void theSelectedCellsDoNotCoverTheirDetailsOnAPhone() {
        openOnAPhone();
        page.evaluate("one('#cluster-map .cell').click()");
        page.await("""
                (() => {
                  const cell = all('.cell[data-lit]').at(-1);
                  cell.scrollIntoView({block: 'end', behavior: 'instant'});
                  scrollBy({top: 60, behavior: 'instant'});
                  const box = cell.getBoundingClientRect();
                  return one('#inspector').contains(document.elementFromPoint(box.x + 8, box.y + 8));
                })()""");
        page.screenshot(Path.of("target", "phone-map.png"));
    }

    @Test
    void theDetailsOfAKeyOpenBesideItAndCloseAgain() {
        var scan = DevTools.JSON.createObjectNode();
        for (int i = 0; i < 50; i++) {
            scan.withArray("/keys")
                    .addObject()
                    .put("key", "key-" + i)
                    .put("value", "v")
                    .put("type", "string");
        }
        stub("/scan", scan);
        openOnAPhone();
        find("default", "");

        // In one step, because the page may still be gliding to the search field.
        page.await("(one('#keys-list tbody tr').scrollIntoView({behavior: 'instant'}), one('#keys-list .key').click(), "
                + isInSight("#keys-detail .close") + " && " + isInSight("#keys-list .key") + ")");
        page.screenshot(Path.of("target", "phone-key.png"));

        page.evaluate("one('#keys-detail .close').click()");
        assertThat(isSo("document.activeElement === one('#keys-list .key') && !one('#keys-detail pre')"))
                .isTrue();
    }

    private static ObjectNode slowLogOf(List<String> tables) {
        var log = DevTools.JSON.createObjectNode().put("threshold_millis", 100);
        for (int i = 0; i < 5 * tables.size(); i++) {
            log.withArray("/requests")
                    .addObject()
                    .put("operation", "set")
                    .put("table", tables.get(i % tables.size()))
                    .put("millis", 900 - i)
                    .put("outcome", "ok");
        }
        return log;
    }

    @Test
    void aGroupOfTheSlowLogOpensInSightOnAPhone() {
        stub("/slow-log", slowLogOf(List.of("a", "b", "c", "d", "e", "f")));
        openOnAPhone();
        page.await("all('#slow-log-groups .key').length === 6");
        page.evaluate("one('#slow-log-groups .key').scrollIntoView({block: 'center', behavior: 'instant'})");
        page.evaluate("one('#slow-log-groups .key').click()");
        page.await(isInSight("#slow-log-group h3"));
        page.screenshot(Path.of("target", "phone-slow-log.png"));
    }

    @Test
    void theLongestTableNameFitsAPhone() {
        String name = "customer_order_history_".repeat(3).substring(0, 64);
        for (String path : List.of("topology", "nodes", "info", "partitions?live=true")) {
            var response = api(path);
            if (path.equals("nodes")) {
                response.withObject("/counts/tables/default/under_replicated").put("data", 1);
            }
            String renamed = response.toString().replace("\"default\"", Page.quoted(name));
            page.respond("/" + path.replace("?live=true", ""), new Page.Instead(200, renamed));
        }
        var moves = api("migrations");
        moves.withArray("/migrations")
                .addObject()
                .put("id", 1)
                .put("table", name)
                .put("partition", 0)
                .put("to", "n2");
        stub("/migrations", moves);
        var top = api("top");
        top.putArray("keys").addObject().put("name", "k").put("table", name);
        stub("/top", top);
        stub("/slow-log", slowLogOf(List.of(name)));
        stubOneKey(60_000);
        openOnAPhone();
        find(name, "");
        page.await("['#attention', '#migrations-list', '#top-keys', '#slow-log-groups', '#tables-table']"
                + ".every((place) => said(place).includes('" + name + "'))");
        page.evaluate("['#slow-log-groups .key', '#keys-list .key', '.cell[data-subject*=customer]']"
                + ".forEach((button) => one(button).click())");
        page.await("innerWidth === 390 && document.documentElement.scrollWidth <= 390"
                + " && all('.panel, .scroller').every((place) => place.scrollWidth <= place.clientWidth)");
        for (String place : List.of("overview", "map", "migrations", "disk")) {
            page.evaluate("one('#" + place + "').scrollIntoView({behavior: 'instant'})");
            page.screenshot(Path.of("target", "phone-long-" + place + ".png"));
        }
    }
}
