package io.aitta.deploy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/** The exit code and the output of a program that has run. */
record Outcome(int code, String out, String err) {
    /** Blocks until the program exits. Its output goes through files in {@code dir}. */
    static Outcome of(ProcessBuilder program, Path dir) throws IOException, InterruptedException {
        Path out = dir.resolve("out");
        Path err = dir.resolve("err");
        var process =
                program.redirectOutput(out.toFile()).redirectError(err.toFile()).start();
        try {
            return new Outcome(process.waitFor(), Files.readString(out), Files.readString(err));
        } finally {
            process.destroyForcibly();
        }
    }

    /** The standard output; throws if the program has failed. */
    String succeeded() {
        if (code != 0) {
            throw new AssertionError("exit code " + code + ": " + err + out);
        }
        return out;
    }
}
