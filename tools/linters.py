"""Installs and runs the linters and type checkers, for tools/lint. They run in TREE, a copy of the sources."""

import hashlib
import json
import os
import re
import shutil
import subprocess
from collections import defaultdict
from collections.abc import Callable, Hashable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple, TypeVar, Union

ROOT = Path(__file__).resolve().parent.parent
CONFIG = ROOT / "src/lint"
WORK = ROOT / "target/lint"
TREE = WORK / "tree"
MAIN_JAVA = "src/main/java/"
BROWSER = ("src/main/resources/", "src/site/")

# The first six are about style. The other three flag what this code does on purpose: ordinal() as an index, == on objects
# whose identity matters, and ignoring the future that whenComplete returns.
DISABLED_CHECKS = ("MissingSummary", "OperatorPrecedence", "BadImport", "NonApiType", "ArrayRecordComponent", "StringSplitter",
                   "EnumOrdinal", "ReferenceEquality", "FutureReturnValueIgnored")
# picocli and JMH set the fields with these annotations, so no constructor has to.
INJECTED = [f"picocli.CommandLine.{name}" for name in ("Option", "Parameters", "ArgGroup", "Mixin", "Spec", "ParentCommand")]
NULLAWAY = [
    "-Xep:NullAway:ERROR",
    "-XepOpt:NullAway:AnnotatedPackages=io.aitta,[A-Z][A-Za-z0-9]*",  # The examples have no package.
    "-XepOpt:NullAway:UnannotatedSubPackages=io.aitta.proto",
    "-XepOpt:NullAway:ExcludedFieldAnnotations=" + ",".join([*INJECTED, "org.openjdk.jmh.annotations.Param"]),
    "-XepOpt:NullAway:CustomInitializerAnnotations=org.openjdk.jmh.annotations.Setup",
]
JAVAC_JVM = [
    "-XX:TieredStopAtLevel=1", "-XX:ReservedCodeCacheSize=240m", "-XX:+UseSerialGC", "-Xms2g", "-XX:MetaspaceSize=256m",
    "-XX:+IgnoreUnrecognizedVMOptions", "-XX:+UseTransparentHugePages", "-Duser.language=en",
    *(f"--add-exports=jdk.compiler/com.sun.tools.javac.{name}=ALL-UNNAMED"
      for name in ("api", "file", "main", "model", "parser", "processing", "tree", "util")),
    *(f"--add-opens=jdk.compiler/com.sun.tools.javac.{name}=ALL-UNNAMED" for name in ("code", "comp")),
]

Command = Sequence[Union[str, Path]]
Key = TypeVar("Key", bound=Hashable)


class Finding(NamedTuple):
    path: str
    line: int
    rule: str
    message: str
    fails_if_exempt: bool = False


class Unavailable(Exception):
    """A tool is missing, and could not be installed."""


class Failure(Exception):
    """A check has not run to its end."""


def is_test(path: str) -> bool:
    return not path.startswith("src/main/") and bool(re.search(r"(^|/)(tests?/|test_)|(Test|IT)\.java$|\.test\.\w+$", path))


def grouped(paths: Sequence[str], key: Callable[[str], Key]) -> dict[Key, list[str]]:
    groups = defaultdict(list)
    for path in paths:
        groups[key(path)].append(path)
    return groups


def execute(command: Command, directory: Path, **environment: str) -> subprocess.CompletedProcess[str]:
    if not shutil.which(command[0]):
        raise Unavailable(f"install {command[0]}")
    return subprocess.run(command, cwd=directory, env={**os.environ, **environment}, stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, encoding="utf-8", errors="replace")


def install(product: Path, inputs: Sequence[Path], command: Command) -> Path:
    """Runs the command beside the product, unless it has already made the product from the same inputs."""
    stamp = product.with_name(product.name + ".stamp")
    digest = hashlib.sha256(b"".join([bytes(product), *(file.read_bytes() for file in inputs)])).hexdigest()
    if not (product.exists() and stamp.exists() and stamp.read_text() == digest):
        stamp.unlink(missing_ok=True)
        shutil.rmtree(product, ignore_errors=True)
        done = execute(command, product.parent)
        if done.returncode != 0:
            raise Unavailable(f"{command[0]} could not install what {inputs[0].relative_to(ROOT)} names:\n{done.stdout}")
        stamp.write_text(digest)
    return product


def class_path(name: str, pom: Path, *options: str) -> str:
    command: Command = ["mvn", "-B", "-q", "-f", pom, *options, "dependency:build-classpath", f"-Dmdep.outputFile={WORK / name}"]
    return install(WORK / name, [pom], command).read_text()


def node_modules(package: Path, directory: Path) -> Path:
    directory.mkdir(parents=True, exist_ok=True)
    inputs = [Path(shutil.copy(package / name, directory)) for name in ("package.json", "package-lock.json")]
    return install(directory / "node_modules", inputs,
                   ["npm", "ci", "--loglevel=error", "--prefer-offline", "--no-audit", "--no-fund", "--ignore-scripts"])


def from_conda_forge(program: str) -> Path:
    prefix, packages = WORK / "python", CONFIG / "conda.txt"
    return install(prefix, [packages], ["micromamba", "create", "-y", "-p", prefix, "-c", "conda-forge", "-f", packages]) / "bin" / program


def built(path: str) -> str:
    if not (ROOT / path).exists():
        raise Failure(f"{path} is missing; run 'mvn test-compile' first")
    return str(ROOT / path)


def findings_of(command: Command, pattern: str, error_statuses: Sequence[int] = (1,), **environment: str) -> list[Finding]:
    """Parses a tool's output. If the tool fails in another way than by reporting findings, so does the check."""
    done = execute(command, TREE, **environment)
    findings = [Finding(os.path.relpath(TREE / match["path"], TREE), int(match["line"]), match["rule"] or "", match["message"],
                        match.groupdict().get("severity") == "error")
                for match in re.finditer(pattern, done.stdout, re.MULTILINE)]
    if done.returncode != 0 and not (findings and done.returncode in error_statuses):
        raise Failure(f"{Path(command[0]).name} has exited with status {done.returncode}:\n{done.stdout}")
    return findings


def java(paths: Sequence[str]) -> Iterator[Finding]:
    """The built classes stand in for all other files, so the time depends only on the given ones."""
    plugins = class_path("plugins", CONFIG / "pom.xml")
    classes = [built("target/classes"), built("target/test-classes"), class_path("libraries", ROOT / "pom.xml", "-Pbench")]
    javac = Path(os.environ["JAVA_HOME"], "bin/javac") if os.environ.get("JAVA_HOME") else "javac"

    def unit(path: str) -> tuple[str, bool]:
        root, found, _ = path.partition("/java/")
        return root + found if found else os.path.dirname(path), is_test(path)

    for (root, tests), files in grouped(paths, unit).items():
        checks = [f"-Xep:{name}:OFF" for name in DISABLED_CHECKS] + (["-Xep:NullAway:OFF", *NULLAWAY[1:]] if tests else NULLAWAY)
        options = ["--release", "25", "-encoding", "UTF-8", "-proc:none", "-Xlint:unchecked,rawtypes,fallthrough,try,static",
                   "-Xmaxerrs", "10000", "-Xmaxwarns", "10000", "-XDcompilePolicy=simple", "--should-stop=ifError=FLOW",
                   "--should-stop=ifNoError=FLOW", "-processorpath", plugins, "-classpath", os.pathsep.join(classes)]
        if root not in (MAIN_JAVA, "src/test/java/"):
            # The benchmarks and examples are not built, so javac also analyzes the exempt files that these use.
            options += ["-sourcepath", root]
            checks += ["-XepAllErrorsAsWarnings", "-Xep:DefaultPackage:OFF"]
        arguments = WORK / "javac-arguments"
        arguments.write_text("\n".join(f'"{word}"' for word in [*options, " ".join(["-Xplugin:ErrorProne", *checks]), *files]))
        yield from findings_of(
            [javac, *(f"-J{option}" for option in JAVAC_JVM), f"@{arguments}"],
            r"^(?P<path>.+\.java):(?P<line>\d+): (?P<severity>warning|error): (?:\[(?P<rule>[\w.-]+)\] )?(?P<message>.*(?:\n\s.*)*)")


def python(paths: Sequence[str]) -> Iterator[Finding]:
    yield from findings_of(
        [from_conda_forge("ruff"), "check", "--config", CONFIG / "ruff.toml", "--no-cache", "--output-format=concise", *paths],
        r"^(?P<path>.+?):(?P<line>\d+):\d+: (?P<rule>[\w-]+):? (?P<message>.*)")
    # Two directories may have modules of the same name.
    for files in grouped([path for path in paths if not is_test(path)], os.path.dirname).values():
        yield from findings_of(
            [from_conda_forge("mypy"), "--config-file", CONFIG / "mypy.ini", "--cache-dir", WORK / "mypy-cache", *files],
            r"^(?P<path>.+?):(?P<line>\d+): error: (?P<message>.*?)(?:  \[(?P<rule>[\w-]+)\])?$",
            MYPYPATH=os.pathsep.join(["client/python", built("target/python-messages")]))


def javascript(paths: Sequence[str]) -> Iterator[Finding]:
    """Also TypeScript."""
    programs = node_modules(CONFIG, WORK) / ".bin"
    shutil.copy(CONFIG / "eslint.config.mjs", TREE)
    report = WORK / "eslint.json"
    report.unlink(missing_ok=True)
    done = execute([programs / "eslint", "--config", "eslint.config.mjs", "--format=json", "--output-file", report, *paths], TREE)
    if done.returncode not in (0, 1) or not report.exists():
        raise Failure(f"eslint has exited with status {done.returncode}:\n{done.stdout}")
    for file in json.loads(report.read_text(encoding="utf-8")):
        for message in file["messages"]:
            yield Finding(os.path.relpath(file["filePath"], TREE), message.get("line", 1), message["ruleId"] or "", message["message"])

    sources = [path for path in paths if not is_test(path)]
    for package in {parent for path in sources for parent in Path(path).parents if (ROOT / parent / "package-lock.json").exists()}:
        shutil.copy(ROOT / package / "package.json", TREE / package)
        if ROOT / package != CONFIG:
            (TREE / package / "node_modules").symlink_to(node_modules(ROOT / package, WORK / "packages" / package))
        if (ROOT / package / "generate.mjs").exists():
            shutil.copytree(ROOT / "src/main/proto", TREE / "src/main/proto", dirs_exist_ok=True)
            if (done := execute(["node", "generate.mjs"], TREE / package)).returncode != 0:
                raise Failure(f"{package}/generate.mjs has failed:\n{done.stdout}")
    for in_browser, files in grouped(sources, lambda path: path.startswith(BROWSER)).items():
        platform = (["--module", "ES2022", "--moduleResolution", "bundler", "--lib", "ES2023,DOM,DOM.Iterable", "--typeRoots", "none"]
                    if in_browser else ["--module", "NodeNext", "--lib", "ES2025,ESNext.Disposable", "--types", "node"])
        yield from findings_of(
            [programs / "tsc", "--noEmit", "--strict", "--allowJs", "--checkJs", "--skipLibCheck", "--target", "ES2025", *platform, *files],
            r"^(?P<path>.+?)\((?P<line>\d+),\d+\): error (?P<rule>TS\d+): (?P<message>.*(?:\n .*)*)", error_statuses=(1, 2))


BY_SUFFIX = {".java": java, ".py": python, ".pyi": python,
             **dict.fromkeys((".js", ".mjs", ".cjs", ".ts", ".mts", ".cts"), javascript)}
