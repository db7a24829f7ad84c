package io.aitta.tools.cli.cluster;

import io.aitta.proto.v1.ChangeSettingResponse;
import io.aitta.proto.v1.ListSettingsRequest;
import io.aitta.proto.v1.ListSettingsResponse;
import io.aitta.proto.v1.ResetSettingRequest;
import io.aitta.proto.v1.SetSettingRequest;
import io.aitta.proto.v1.Setting;
import io.aitta.proto.v1.SettingValue;
import io.aitta.tools.cli.command.CommandGroup;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.JsonResponse;
import io.aitta.tools.cli.text.TextTable;
import java.util.List;
import java.util.StringJoiner;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

/** Groups the commands for the settings of the whole cluster. */
@Command(
        name = "config",
        description = "Shows the nodes' settings, and changes some without a restart.",
        subcommands = {ConfigCommand.ShowCommand.class, ConfigCommand.SetCommand.class, ConfigCommand.ResetCommand.class
        })
final class ConfigCommand extends CommandGroup {
    private static final String KEY = "The setting. The leading 'aitta.' is optional.";

    @Command(
            name = "show",
            description = {
                "Prints settings, where each value comes from, and where nodes differ.",
                "Without a section, it prints the settings that 'config set' can change, those in which nodes differ (except "
                        + "ids, addresses and paths), and those that wait for a restart. FROM is cluster for a value from "
                        + "'config set', which takes precedence over a node's file and its command line."
            },
            footer = {"  aitta config show", "  aitta config show quota", "  aitta config show aitta      all settings"
            })
    @JsonResponse(ListSettingsResponse.class)
    static final class ShowCommand extends AdminCliCommand {
        private record Row(Setting setting, SettingValue value) {}

        @Parameters(arity = "0..1", paramLabel = "SECTION", description = "A section, or one setting.")
        private String section = "";

        @Override
        int execute() {
            var list = admin().listSettings(
                            ListSettingsRequest.newBuilder().setPrefix(section).build());
            print(list, ShowCommand::text);
            if (!isJson() && list.getSilentNodesCount() > 0) {
                warn("the settings of " + String.join(", ", list.getSilentNodesList()) + " are missing: no response");
            }
            return ExitStatus.DONE;
        }

        private static String text(ListSettingsResponse list) {
            List<Row> rows = list.getSettingsList().stream()
                    .flatMap(setting -> setting.getValuesList().stream().map(value -> new Row(setting, value)))
                    .toList();
            return rows.isEmpty()
                    ? "nothing is set\n"
                    : new TextTable<Row>()
                            .column("SETTING", row -> row.setting.getKey())
                            .column("VALUE", row -> row.value.getValue())
                            .column("NODES", ShowCommand::nodes)
                            .column("FROM", row -> row.value.getOrigin())
                            .column("NOTE", ShowCommand::note)
                            .of(rows);
        }

        private static String nodes(Row row) {
            return row.setting.getValuesCount() == 1 && !row.setting.getDiffers()
                    ? "all"
                    : String.join(",", row.value.getNodesList());
        }

        private static String note(Row row) {
            var notes = new StringJoiner("; ");
            if (row.setting.getDiffers()) {
                notes.add("nodes differ");
            }
            if (row.value.hasAfterRestart()) {
                notes.add("'" + row.value.getAfterRestart() + "' after a restart");
            } else if (!row.setting.getLive()) {
                notes.add("a change needs a restart");
            }
            return notes.toString();
        }
    }

    /** A command that changes one setting. */
    abstract static class ChangeCommand extends AdminCliCommand {
        @Parameters(index = "0", paramLabel = "SETTING", description = KEY)
        String key;

        final int printChange(ChangeSettingResponse response, String outcome) {
            printResult(response.getKey() + outcome + ", epoch " + response.getEpoch(), response);
            if (!isJson()) {
                response.getWarningsList().forEach(this::warn);
            }
            return ExitStatus.DONE;
        }
    }

    @Command(
            name = "set",
            description = {
                "Changes a setting on all nodes, without a restart.",
                "The value is stored in the cluster. It outlasts restarts, and takes precedence over the nodes' files, until "
                        + "'config reset'. These settings can be changed:",
                "  quota.user.NAME             keys=1000, bytes=10MiB or both, a second",
                "  quota.table.NAME            and for each node; none for no limit",
                "  limits.execution-time       of a command or script, such as 500ms",
                "  replica.snapshot-bandwidth  auto, a size a second, or 0 for no limit",
                "  replica.load-bandwidth      of restores, imports and merges; 0: no limit",
                "  replication.retention-size  of the binlogs, such as 20GiB or 10%%",
                "  replication.keep-age        of the binlogs, such as 30d",
                "  orchestrator.repair-after   how long a node may be down, such as 1h",
                "  health.slow-fsync           from which a disk loses its primaries",
                "  slow-log.threshold          such as 10ms, or off",
                "  slow-log.entries            up to 100000",
                "  log-level.LOGGER            TRACE, DEBUG, INFO, WARN, ERROR or OFF"
            },
            footer = {
                "  aitta config set quota.user.batch keys=1000,bytes=10MiB",
                "  aitta config set limits.execution-time 500ms",
                "  aitta config set log-level.io.aitta.orchestrator DEBUG"
            })
    @JsonResponse(ChangeSettingResponse.class)
    static final class SetCommand extends ChangeCommand {
        @Parameters(index = "1", paramLabel = "VALUE", description = "As in a configuration file.")
        private String value;

        @Override
        int execute() {
            var request = SetSettingRequest.newBuilder().setKey(key).setValue(value);
            return printChange(admin().setSetting(request.build()), " is " + value);
        }
    }

    @Command(
            name = "reset",
            description = {
                "Removes the value that 'config set' has given a setting.",
                "Each node then uses the value from its own file, or else the default."
            },
            footer = {"  aitta config reset quota.user.batch"})
    @JsonResponse(ChangeSettingResponse.class)
    static final class ResetCommand extends ChangeCommand {
        @Override
        int execute() {
            var request = ResetSettingRequest.newBuilder().setKey(key);
            return printChange(admin().resetSetting(request.build()), " is reset");
        }
    }
}
