package io.aitta.tools.cli.cluster;

import io.aitta.tools.backup.BackupException;
import io.aitta.tools.backup.BackupKeys;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.CommandGroup;
import io.aitta.tools.cli.text.Json;
import io.aitta.tools.cli.text.Text;
import java.io.IOException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Path;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

/** Groups the commands on the key file of encrypted backups. */
@Command(
        name = "key",
        description = "Creates and rotates the keys of encrypted backups.",
        subcommands = {BackupKeyCommand.CreateCommand.class, BackupKeyCommand.RotateCommand.class})
final class BackupKeyCommand extends CommandGroup {
    @Command(
            name = "create",
            description = {
                "Creates a key file for encrypted backups.",
                "Only its owner can read the file, and an existing file is never replaced. Give it to the backup and "
                        + "restore commands with --backup-key-file. Use one file for each cluster. This needs no cluster."
            },
            footerHeading = "JSON: {\"id\"}",
            footer = "  aitta backup key create /etc/aitta/backup.key")
    static final class CreateCommand extends CliCommand {
        @Parameters(paramLabel = "FILE", description = "The new key file.")
        private Path file;

        @Override
        public Integer call() {
            try {
                String id = BackupKeys.create(file);
                return printResult(
                        "created key " + id + " in " + Text.quote(file.toString())
                                + ". Keep a copy elsewhere: without it, the backups cannot be restored",
                        () -> Json.object().put("id", id));
            } catch (FileAlreadyExistsException e) {
                throw CommandException.badInput(Text.quote(file.toString())
                        + " exists, and backups may need its keys; 'aitta backup key rotate' adds a key to a key file");
            } catch (IOException e) {
                throw BackupCommand.failed(e);
            }
        }
    }

    @Command(
            name = "rotate",
            description = {
                "Adds a new key to a key file.",
                "The new key encrypts all files from now on, also in a running 'backup create --follow'. The old keys "
                        + "still decrypt, so no full backup is needed. 'backup verify' names the old keys that a "
                        + "location no longer needs; then delete their lines. This needs no cluster."
            },
            footerHeading = "JSON: {\"id\"}",
            footer = "  aitta backup key rotate /etc/aitta/backup.key")
    static final class RotateCommand extends CliCommand {
        @Parameters(paramLabel = "FILE", description = "The key file.")
        private Path file;

        @Override
        public Integer call() {
            try {
                String id = BackupLocationMixin.keysIn(file, "").rotate();
                return printResult(
                        "added key " + id + " to " + Text.quote(file.toString())
                                + ". Update all copies of the file now: new backups cannot be restored without this key",
                        () -> Json.object().put("id", id));
            } catch (BackupException | IOException e) {
                throw BackupCommand.failed(e);
            }
        }
    }
}
