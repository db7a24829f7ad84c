"""Real nodes on this machine, for tools/drill, tools/starvation-trial and tools/compare-metadata."""

import json
import os
import re
import socket
import subprocess
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Optional, Union

LAUNCHER = str(Path(__file__).resolve().parent.parent / "aitta")
PORTS = ("grpc", "cluster", "http", "redis", "replication")

Reply = Union[bytes, str, int, None]


def say(text: str) -> None:
    print(time.strftime("%H:%M:%S"), text, flush=True)


class Rejected(str):
    """An error reply."""


class Connection:
    """A Redis connection."""

    def __init__(self, port: int, timeout: Optional[float] = None) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), timeout)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.replies = self.socket.makefile("rb")

    def send(self, commands: Sequence[Sequence[object]]) -> list[Reply]:
        request = bytearray()
        for command in commands:
            request += b"*%d\r\n" % len(command)
            for word in command:
                word = word if isinstance(word, bytes) else str(word).encode()
                request += b"$%d\r\n%s\r\n" % (len(word), word)
        self.socket.sendall(request)
        return [self.reply() for _ in commands]

    def reply(self) -> Reply:
        line = self.replies.readline()
        if not line:
            raise ConnectionError("the node has closed the connection")
        kind, text = line[:1], line[1:-2].decode()
        if kind == b"$":
            return None if text == "-1" else self.replies.read(int(text) + 2)[:-2]
        return Rejected(text) if kind == b"-" else int(text) if kind == b":" else text


class LocalCluster:
    """Nodes on free ports, with their data and their logs in one directory."""

    def __init__(self, directory: Path, nodes: Sequence[str]) -> None:
        self.directory = directory
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        sockets = {(node, kind): socket.create_server(("127.0.0.1", 0)) for node in nodes for kind in PORTS}
        self.ports = {name: listener.getsockname()[1] for name, listener in sockets.items()}
        for listener in sockets.values():
            listener.close()
        self.environment = {"AITTA_ENDPOINTS": ",".join(f"127.0.0.1:{self.ports[node, 'grpc']}" for node in nodes)}

    def aitta(self, *arguments: str) -> Any:
        """Runs a command as the administrator, and returns its JSON output."""
        done = subprocess.run([LAUNCHER, "-o", "json", "--timeout", "5m", *arguments], env={**os.environ, **self.environment},
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, check=True)
        return json.loads(done.stdout)

    def start_node(self, node: str, seeds: Sequence[str], options: Sequence[str], environment: Mapping[str, str]) -> None:
        addresses = ",".join(f"127.0.0.1:{self.ports[seed, 'cluster']}" for seed in seeds)
        ports = [f"--{kind}-port={self.ports[node, kind]}" for kind in PORTS]
        with open(self.directory / f"{node}.log", "wb") as log:
            self.processes[node] = subprocess.Popen(
                [LAUNCHER, "serve", "--node-id", node, "--data-dir", self.directory / node, "--seeds", addresses, *options, *ports],
                env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def log(self, node: str) -> str:
        return (self.directory / f"{node}.log").read_text(errors="replace")

    def stop(self) -> None:
        for node, process in self.processes.items():
            process.kill()
            process.wait()
            # The logs are deleted with the directory.
            for error in re.findall(r"^\S+ ERROR .*\n(?:\D.*\n){0,10}", self.log(node), re.MULTILINE)[:3]:
                print(f"{node} has logged: {error}", end="")
