package io.aitta.tools.cli.keys;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaException;
import io.aitta.client.KeyCount;
import io.aitta.client.KeyRange;
import io.aitta.client.ScanEntry;
import io.aitta.client.ScanOptions;
import io.aitta.client.ScanPage;
import io.aitta.client.TableReader;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.InterruptHandler;
import io.aitta.tools.cli.command.Numbers;
import io.aitta.tools.cli.command.Values;
import io.aitta.tools.cli.text.Json;
import io.aitta.tools.cli.text.Text;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** The commands for the keys of a range or of a whole table. */
final class RangeCommands {
    private RangeCommands() {}

    @Command(
            name = "scan",
            description = {
                "Prints the keys of a table or of a range, with their values.",
                "Each line has KEY, a tab and the value, escaped as by mget; with --keys-only just the key. "
                        + "Keys come in no particular order unless --ordered or --reverse is given. Without --snapshot, "
                        + "each partition is read as of its own point in time. Only one page is held in memory. Ctrl-C stops the scan after a "
                        + "whole line, with exit code 130.",
                "--page prints one page, and a cursor on stderr. To get the next page, run the command again "
                        + "with --cursor and the same range, within 30 s unless --relaxed is given."
            },
            footerHeading = """
            JSON: a line for each key: {"key","value","encoding","version","remaining_millis","lease"};
                  without value and encoding with --keys-only;
                  a key that is not UTF-8 is in base64, with "key_encoding":"base64";
                  a collection has "type" and "fields", the number of its elements, and no value;
                  after a page {"cursor"}, null at the end, and with --with-condition "unchanged"
            """,
            footer = {
                "  aitta scan --prefix user: --limit 10",
                "  aitta scan --tag acct --keys-only",
                "  aitta scan --from 2026-01 --to 2026-02 --ordered -o json | jq -r .key",
                "  aitta scan --prefix log: --reverse --limit 5",
                "  aitta scan --page --limit 100",
                "  aitta scan --page --limit 100 --cursor CAESBWs6MTAw"
            })
    static final class ScanCommand extends CliCommand {
        @Mixin
        private RangeMixin range;

        @Option(names = "--keys-only", description = "Print no values.")
        private boolean keysOnly;

        @Option(
                names = "--ordered",
                description = "Print the keys in the order of their bytes. This is slower, unless the table has an "
                        + "ordered index. If it spans partitions, each page is read from new snapshots.")
        private boolean ordered;

        @Option(names = "--reverse", description = "Like --ordered, in descending order.")
        private boolean reverse;

        @Option(names = "--limit", paramLabel = "N", description = "The maximum number of keys to print.")
        private @Nullable Long limit;

        @Option(
                names = "--relaxed",
                description =
                        "If the snapshot of a partition expires (after 30 s, or with its node), continue with a newer "
                                + "one instead of failing with SCAN_EXPIRED.")
        private boolean relaxed;

        @Option(names = "--page", description = "Print one page, and the cursor of the next.")
        private boolean page;

        @Option(names = "--cursor", paramLabel = "C", description = "Print the page after this cursor.")
        private @Nullable String cursor;

        @Option(
                names = "--with-condition",
                description =
                        "Like --ordered, and print a token for the condition 'unchanged' of txn, which holds while "
                                + "the page's part of the range has the same keys and versions.")
        private boolean withCondition;

        @Option(names = "--hex", description = "Print the values as hex digits.")
        private boolean hex;

        @Mixin
        private SnapshotMixin reads;

        @Override
        @SuppressWarnings("try")
        public Integer call() {
            ScanOptions options = options();
            TableReader table = reads.applyTo(table());
            KeyRange keys = range.range();
            if (page || cursor != null) {
                ByteString after = cursor == null || cursor.isEmpty()
                        ? ByteString.EMPTY
                        : Values.parseToken(cursor, "a cursor; 'scan --page' prints one");
                return printPage(table.scanPage(keys, options, after).await());
            }
            if (withCondition) {
                throw CommandException.badInput("--with-condition goes with --page or --cursor");
            }
            Thread running = Thread.currentThread();
            try (var interrupts = InterruptHandler.onCtrlC(running::interrupt)) {
                return stream(table, keys, options);
            }
        }

        private ScanOptions options() {
            Numbers.checkLimit(limit);
            ScanOptions options = limit == null ? ScanOptions.DEFAULT : ScanOptions.DEFAULT.limit(limit);
            options = keysOnly ? options.keysOnly() : options;
            options = ordered ? options.ordered() : options;
            options = reverse ? options.reverse() : options;
            options = withCondition ? options.withCondition() : options;
            return relaxed ? options.relaxed() : options;
        }

        private int stream(TableReader table, KeyRange keys, ScanOptions options) {
            try (var entries = table.scan(keys, options)) {
                while (!interrupted() && entries.hasNext()) {
                    print(entries.next());
                }
            } catch (AittaException e) {
                if (!interrupted()) {
                    throw e;
                }
            }
            return interrupted() ? ExitStatus.INTERRUPTED : ExitStatus.DONE;
        }

        private static boolean interrupted() {
            return Thread.currentThread().isInterrupted();
        }

        private int printPage(ScanPage page) {
            page.entries().forEach(this::print);
            String next = page.isLast() ? null : Values.formatToken(page.cursor());
            var unchanged = page.unchanged().map(compare -> Values.formatToken(compare.toByteString()));
            if (isJson()) {
                var json = Json.object().put("cursor", next);
                unchanged.ifPresent(token -> json.put("unchanged", token));
                printJson(json);
            } else {
                unchanged.ifPresent(token -> warn("for txn: --if 'unchanged " + token + "'"));
                warn(next == null ? "this was the last page" : "there may be more: --cursor " + next);
            }
            return ExitStatus.DONE;
        }

        private void print(ScanEntry entry) {
            new EntryFormat(keysOnly, hex).print(this, entry);
        }
    }

    @Command(
            name = "count",
            description = {
                "Prints the number and size of the keys in a table or in a range.",
                "The form is 'KEYS keys, BYTES bytes', after 'about' if it is an estimate. The size is that "
                        + "of keys, values and the elements of collections, before compression and without replicas. "
                        + "With --exact or --tag the number of keys is exact."
            },
            footerHeading = "JSON: {\"keys\",\"bytes\",\"exact\"}",
            footer = {
                "  aitta count",
                "  aitta -t users count --prefix user: --exact",
                "  aitta -o json count | jq .keys"
            })
    static final class CountCommand extends CliCommand {
        @Mixin
        private RangeMixin range;

        @Option(
                names = "--exact",
                description =
                        "Count the keys one by one instead of estimating. A large range needs a longer --timeout.")
        private boolean exact;

        @Mixin
        private SnapshotMixin reads;

        @Override
        public Integer call() {
            TableReader table = reads.applyTo(table());
            KeyCount count = (exact ? table.countExactly(range.range()) : table.count(range.range())).await();
            return printResult(
                    (count.exact() ? "" : "about ") + count.keys() + " keys, " + count.bytes() + " bytes",
                    () -> Json.of(count));
        }
    }

    @Command(
            name = "delrange",
            description = {
                "Removes all keys of a range. This cannot be undone.",
                "Prints OK. This is atomic within each partition, not over all of them. With --tag, keys are "
                        + "removed one by one; after an interruption, run the command again to remove the rest. For a "
                        + "whole table use flush. A range whose keys share no prefix or tag needs the same right as flush."
            },
            footerHeading = "JSON: {\"done\"}; with --ack fast {\"sent\"}",
            footer = {
                "  aitta delrange --prefix session: --yes",
                "  aitta delrange --prefix '{acct}' --yes",
                "  aitta delrange --from 2025 --to 2026 --yes"
            })
    static final class DelrangeCommand extends CliCommand {
        @Mixin
        private RangeMixin range;

        @Option(names = "--yes", description = "Required, because the data is lost.")
        private boolean yes;

        @Mixin
        private WriteMixin writes;

        @Override
        public Integer call() {
            if (!range.isGiven()) {
                throw CommandException.badInput(
                        "say which keys, with --prefix, --tag, --from or --to; 'aitta flush' removes all of a table");
            }
            if (!yes) {
                throw CommandException.badInput("this would remove keys of table "
                        + Text.quote(settings().table())
                        + " for good; add --yes if that is what you want, and see with 'aitta scan' which they are");
            }
            writes.applyTo(table()).deleteRange(range.range()).await();
            return writes.done(this);
        }
    }

    @Command(
            name = "flush",
            description = {
                "Removes all keys of a table, but not the table. This cannot be undone.",
                "Prints OK. This is atomic within each partition, not over all of them. With tokens, it needs a user "
                        + "with the option --flush, or an administrator of the table."
            },
            footerHeading = "JSON: {\"done\"}; with --ack fast {\"sent\"}",
            footer = "  aitta -t cache flush --yes")
    static final class FlushCommand extends CliCommand {
        @Option(names = "--yes", description = "Required, because the data is lost.")
        private boolean yes;

        @Mixin
        private WriteMixin writes;

        @Override
        public Integer call() {
            if (!yes) {
                throw CommandException.badInput("this would remove all keys of table "
                        + Text.quote(settings().table()) + " for good; add --yes if that is what you want");
            }
            writes.applyTo(table()).flush().await();
            return writes.done(this);
        }
    }
}
