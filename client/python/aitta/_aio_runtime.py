"""What aio.py needs from asyncio. _sync_runtime.py has the same names for threads."""

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any

import grpc.aio

Event = asyncio.Event
insecure_channel = grpc.aio.insecure_channel
secure_channel = grpc.aio.secure_channel

# The event loop has only weak references to tasks.
_tasks: set["asyncio.Task[None]"] = set()


def spawn(function: Callable[[], Coroutine[Any, Any, None]]) -> None:
    task = asyncio.create_task(function())
    _tasks.add(task)
    task.add_done_callback(_tasks.discard)


async def wait(event: Event, seconds: float) -> bool:
    try:
        return await asyncio.wait_for(event.wait(), seconds)
    except asyncio.TimeoutError:
        return event.is_set()


async def result(call: Any, closed: Event) -> Any:
    """The result of a call or of a read; None if closing has cancelled it."""
    try:
        return await call
    except asyncio.CancelledError:
        # gRPC reports a cancelled call as if the waiting task had been cancelled.
        if closed.is_set():
            return None
        raise


async def read(call: Any, closed: Event) -> Any:
    """The next response of a stream; None at its end."""
    response = await result(call.read(), closed)
    return None if response is grpc.aio.EOF else response
