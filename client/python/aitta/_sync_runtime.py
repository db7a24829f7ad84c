"""The names of _aio_runtime.py, for threads."""

import threading
from collections.abc import Callable
from typing import Any

import grpc

Event = threading.Event
insecure_channel = grpc.insecure_channel
secure_channel = grpc.secure_channel


def spawn(function: Callable[[], None]) -> None:
    threading.Thread(target=function, name="aitta-lease", daemon=True).start()


def wait(event: Event, seconds: float) -> bool:
    return event.wait(seconds)


def result(response: Any, closed: Event) -> Any:
    return response


def read(call: Any, closed: Event) -> Any:
    return next(call, None)
