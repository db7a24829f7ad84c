"""Where and how a client connects: endpoints, proxies, TLS and the token."""

import base64
import ipaddress
import logging
import os
import random
import re
import socket
import ssl
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, suppress
from functools import cache
from typing import NamedTuple
from urllib.parse import SplitResult, unquote, urlsplit

from ._arguments import flag, text

_log = logging.getLogger("aitta")

CONNECT_TIMEOUT = 5.0
_MAX_PROXY_RESPONSE = 2**14

File = str | os.PathLike[str]


class Endpoint(NamedTuple):
    host: str
    port: int

    @staticmethod
    def parse(endpoint: str) -> "Endpoint":
        match = re.fullmatch(r"(?:\[([^\s\]]+)\]|([^\s/,\[\]]+)):([0-9]+)", text("an endpoint", endpoint).strip())
        if not match or not 0 < int(match[3]) < 65536:
            raise ValueError(f"the endpoint {endpoint!r} is not HOST:PORT")
        return Endpoint(match[1] or match[2], int(match[3]))

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"

    def is_in(self, network: str) -> bool:
        try:
            return ipaddress.ip_address(self.host) in ipaddress.ip_network(network, strict=False)
        except ValueError:
            return False  # One of the two is a name.

    def is_loopback(self) -> bool:
        """No name is resolved, because its address could change later."""
        return self.host.lower() == "localhost" or self.is_in("127.0.0.0/8") or self.is_in("::1")


class Network:
    """The arguments are those of `Client`."""

    def __init__(
        self,
        endpoints: str | Sequence[str],
        tls: bool | File,
        server_name: str | None,
        token: str | Callable[[], str] | None,
        certificate: tuple[File, File] | None,
        allow_plaintext_credentials: bool,
    ) -> None:
        self.given = [Endpoint.parse(one) for one in (endpoints.split(",") if isinstance(endpoints, str) else endpoints)]
        if not self.given:
            raise ValueError("give at least one endpoint")
        self.tls = None if tls is False and certificate is None else _tls_context(tls, certificate)
        if server_name is not None and not text("server_name", server_name):
            raise ValueError("server_name is empty")
        self._server_name, self._token = server_name, token
        if not callable(token):
            self.authorization()
        is_allowed = flag("allow_plaintext_credentials", allow_plaintext_credentials)
        self._is_confined_to_loopback = bool(token) and not self.tls and not is_allowed
        for endpoint in self.given:
            if not self.may_reach(endpoint):
                raise ValueError(
                    f"the token would be sent to {endpoint} without TLS; set tls,"
                    " or allow_plaintext_credentials=True if nobody else can read this network"
                )

    def authorization(self) -> bytes | None:
        token = self._token() if callable(self._token) else self._token
        if token is None or not (token := text("the token", token).strip()):
            return None
        if not (token.isascii() and token.isprintable()):
            raise ValueError("the token must consist of printable ASCII characters")
        return b"Bearer " + token.encode()

    def may_reach(self, endpoint: Endpoint) -> bool:
        return not self._is_confined_to_loopback or endpoint.is_loopback()

    def names(self, endpoint: Endpoint) -> Iterator[str]:
        """The names of which the node's certificate must have one."""
        yield self._server_name or endpoint.host
        if self.tls and not self._server_name and endpoint.host != self.given[0].host:
            yield self.given[0].host

    def dial(self, endpoint: Endpoint) -> socket.socket:
        """Blocks. Resolves the name anew each time, and raises OSError."""
        variable = None if self._is_confined_to_loopback else _proxy_variable_for(endpoint)
        proxy = _http_proxy(variable, os.environ[variable]) if variable else None
        try:
            connection = _tunnel(proxy, endpoint) if proxy else _connect(endpoint)
        except OSError as error:
            if not variable:
                raise
            route = f"through the proxy in {variable}" if proxy else f"without the proxy in {variable}, which is no http:// URL"
            raise OSError(f"{error} ({route})") from error
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return connection


def _tls_context(tls: bool | File, certificate: tuple[File, File] | None) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.set_alpn_protocols(["h2"])
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    if isinstance(tls, bool):
        context.load_default_certs()
    else:
        context.load_verify_locations(_readable(tls))
    if certificate is not None:
        if isinstance(certificate, str) or len(certificate) != 2:
            raise TypeError("certificate must be two paths: the certificate and its key")
        context.load_cert_chain(_readable(certificate[0]), _readable(certificate[1]))
    return context


def _readable(file: File) -> File:
    """The errors of the module ssl do not name the file."""
    with open(os.fspath(file), "rb"):
        return file


def _connect(endpoint: Endpoint) -> socket.socket:
    """Tries the addresses in random order, so that a frozen node among those of one name is not always the first."""
    addresses = [(str(found[4][0]), int(found[4][1])) for found in socket.getaddrinfo(*endpoint, type=socket.SOCK_STREAM)]
    random.shuffle(addresses)
    failure = OSError("the name has no address")
    for address in addresses:
        try:
            return socket.create_connection(address, CONNECT_TIMEOUT)
        except OSError as error:
            failure = error
    raise failure


def _proxy_variable_for(endpoint: Endpoint) -> str | None:
    """The name of the variable that sets a proxy. Reads the variables that gRPC's libraries read."""

    def first(*names: str) -> str:
        return next((name for name in names if name in os.environ), "")

    host = endpoint.host.lower()
    for entry in os.environ.get(first("no_grpc_proxy", "no_proxy", "NO_PROXY"), "").lower().replace(",", " ").split():
        if entry in ("*", str(endpoint).lower()) or f".{host}".endswith("." + entry.lstrip("*.")) or endpoint.is_in(entry):
            return None
    variable = first("grpc_proxy", "https_proxy", "http_proxy")
    return variable if os.environ.get(variable) else None


@cache
def _http_proxy(variable: str, value: str) -> SplitResult | None:
    """Like gRPC's libraries, ignores a proxy of another kind, such as socks5://, which is set for other programs. Warns once."""
    with suppress(ValueError):  # A malformed host or port.
        url = urlsplit(value if "://" in value else "http://" + value)
        if url.scheme == "http" and url.hostname and url.port != 0:
            return url
    # The value may have a password.
    _log.warning("The proxy in %s is no http:// URL, so the client connects to the nodes directly.", variable)
    return None


def _tunnel(url: SplitResult, endpoint: Endpoint) -> socket.socket:
    request = f"CONNECT {endpoint} HTTP/1.1\r\nHost: {endpoint}\r\n"
    if url.username:
        user = f"{unquote(url.username)}:{unquote(url.password or '')}"
        request += f"Proxy-Authorization: Basic {base64.b64encode(user.encode()).decode()}\r\n"
    with ExitStack() as on_failure:
        connection = on_failure.enter_context(_connect(Endpoint(str(url.hostname), url.port or 80)))
        connection.sendall(f"{request}\r\n".encode())
        # Byte by byte. A buffered reader, such as that of http.client, would also take the node's first frame.
        response = b""
        while not response.endswith(b"\r\n\r\n") and len(response) < _MAX_PROXY_RESPONSE and (byte := connection.recv(1)):
            response += byte
        if not re.match(rb"HTTP/1\.[01] 2", response):
            status = response.partition(b"\r")[0].decode(errors="replace")
            raise OSError(f"the proxy {url.hostname} has opened no tunnel: {status[:80]!r}")
        on_failure.pop_all()
    return connection
