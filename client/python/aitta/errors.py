"""The errors of the client. The class of an error says whether the request may have had an effect."""

from collections.abc import Mapping, Sequence


class AittaError(Exception):
    """`reason` is the name of an ErrorReason in errors.proto, or empty if the error did not come from a node."""

    def __init__(self, message: str, reason: str = "", metadata: Mapping[str, str] | None = None) -> None:
        super().__init__(message)
        self.reason = reason
        self.metadata = dict(metadata or {})


class RejectedError(AittaError):
    """Nothing has happened, and a retry would be rejected too."""


class NotFoundError(RejectedError):
    """The table does not exist, or the lease has ended. A missing key is not an error."""


class AccessDeniedError(RejectedError):
    """The token is missing or unknown, or lacks a permission."""


class UnavailableError(AittaError):
    """A read, a watch or a lock has failed in spite of retries. It may succeed later."""


class OutcomeUnknownError(AittaError):
    """A write may or may not have happened. To find out, repeat the call with this error's `request_id`.

    `create_table` and `drop_table` have none: look at `list_tables`. Nor has `transact`: read what it has written.
    """

    request_id: str = ""


class BatchError(AittaError):
    """Some keys of a batch have failed. `results` has each key's result or error, in the order of the request."""

    results: Sequence[object] = ()


class RedisError(AittaError):
    """A Redis command has replied with an error."""


class ConflictError(AittaError):
    """`transact` has not committed, because other writes have changed its reads until its timeout. Nothing has happened."""


class LockTimeoutError(AittaError):
    """The lock was not granted within the time to wait."""


class LockLostError(AittaError):
    """`transact` has not committed, because a lock that it requires is no longer held. Nothing has happened."""


class ClosedError(AittaError):
    """The client was closed, or a `TransactionContext` was used after its function ended. A write that was in flight may have happened."""
