package io.aitta.tools.cli.keys;

import com.fasterxml.jackson.databind.node.ObjectNode;
import io.aitta.client.ScanEntry;
import io.aitta.kv.rows.ValueTypes;
import io.aitta.proto.v1.ValueType;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.Values;
import io.aitta.tools.cli.text.Json;

/** How the entries of a scan are printed. */
record EntryFormat(boolean keysOnly, boolean hex) {
    void print(CliCommand command, ScanEntry entry) {
        if (command.isJson()) {
            command.printJson(json(entry));
            return;
        }
        if (keysOnly) {
            command.printLine(entry.key());
        } else if (entry.type() == ValueType.VALUE_TYPE_JSON) {
            command.printLine(entry.key(), "\t(a JSON document)");
        } else if (entry.isLargeBitmap()) {
            command.printLine(entry.key(), "\t(a bitmap, bytes: " + entry.fields() + ")");
        } else if (entry.type() != ValueType.VALUE_TYPE_STRING) {
            command.printLine(
                    entry.key(), "\t(a " + ValueTypes.name(entry.type()) + ", elements: " + entry.fields() + ")");
        } else {
            command.printLine(entry.key(), "\t", Values.encode(entry.value().bytes(), hex));
        }
    }

    ObjectNode json(ScanEntry entry) {
        var json = Json.object();
        Values.putKey(json, "key", entry.key());
        Values.put(json, entry.value(), hex);
        if (keysOnly || entry.type() != ValueType.VALUE_TYPE_STRING || entry.isLargeBitmap()) {
            json.remove("value");
            json.remove("encoding");
        }
        if (entry.fields() > 0) {
            json.put("type", ValueTypes.name(entry.type())).put("fields", entry.fields());
        }
        return json;
    }
}
