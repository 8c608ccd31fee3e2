"""The client's exceptions. Those of a failed request tell whether it may have executed."""

from collections.abc import Sequence

import redis


class UnavailableError(redis.RedisError):
    """The request was not executed, so a retry is safe."""


class UnknownOutcomeError(redis.RedisError):
    """The request may have executed, or may still execute."""


class LockTimeoutError(TimeoutError):
    """A lock or leadership was not acquired in time, because another contender had it."""


class LockCancelledError(Exception):
    """The wait for a lock or leadership was ended by its `stop` event, or by closing the client."""


class LockLostError(Exception):
    """A lease was lost before the end of its `with` block, or before a change of its value."""


class KeyConflictError(ValueError):
    """A lock, election or ephemeral key needs a key that is in use for something else. That key was not changed."""


# redis-py continues to read a pipeline's replies after a ResponseError, but not after a ConnectionError.
class UnavailableReplyError(UnavailableError, redis.ResponseError):
    """A node replied `UNAVAILABLE`."""


class UnknownReplyError(UnknownOutcomeError, redis.ResponseError):
    """A node replied `UNKNOWN`, or a pipeline was executed in part."""


class LostConnectionError(redis.ConnectionError):
    """A request gets no reply."""

    is_outage = False
    """True if the reason is that no node was available for the whole failover timeout."""


class NoNodeError(UnavailableError, LostConnectionError):
    """No node with a majority could be reached."""


class UntrustedNodesError(NoNodeError):
    """The TLS certificate of every node failed verification."""


class NoReplyError(UnknownOutcomeError, LostConnectionError):
    """The connection broke or timed out with a request in flight."""


def is_outage(error: BaseException | None) -> bool:
    """Return True for the error of a request that has waited its whole failover timeout for a node."""
    return isinstance(error, LostConnectionError) and error.is_outage


def is_pool_full(error: redis.ConnectionError) -> bool:
    """Return True if a pool's error is that of `max_connections`. Older versions of redis-py have no class for it."""
    return type(error) in {redis.exceptions.MaxConnectionsError, redis.ConnectionError}


def is_transient(error: BaseException) -> bool:
    """Return True for an error that a failover or a repair of the network can end."""
    if isinstance(error, redis.AuthenticationError | UntrustedNodesError):
        return False
    return isinstance(error, UnavailableError | UnknownOutcomeError | redis.ConnectionError | redis.TimeoutError)


def raise_for_pipeline(replies: Sequence[object]) -> None:
    """Raise the error that describes a whole pipeline, if a command got `UNAVAILABLE` or `UNKNOWN`.

    redis-py would raise the first error, which suggests a safe retry even if other commands have executed.
    """
    failed = [reply for reply in replies if isinstance(reply, UnavailableError | UnknownOutcomeError)]
    if not failed:
        return
    if all(isinstance(reply, UnavailableError) for reply in replies):
        raise failed[0]
    message = f"UNKNOWN the pipeline may have executed in part: {len(failed)} of {len(replies)} commands failed"
    raise UnknownReplyError(message) from failed[0]
