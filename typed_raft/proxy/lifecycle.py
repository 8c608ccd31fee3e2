"""The states of a client's connection to the proxy, and all transitions between them, without I/O.

1. `TABLE` gives the next state and the effects of an event. Any other pair of state and event is a bug.
2. Some events also show that the client has left (`_DEPARTURES`). Lingering for such a client is pointless, so its
   connection is ENDED where the table says LINGERING.
3. `Client` carries out the effects in order. Only the last may cause further events.
"""

from enum import Enum, IntEnum, auto
from typing import Final


class State(Enum):
    """The state of the client's input."""

    OPEN = auto()
    """It is executed."""
    CUT = auto()
    """It is kept, until the session of a stopping proxy has ended and shows whether the input needs error replies."""
    REFUSING = auto()
    """It gets errors, because it may be the rest of a pipeline or of a transaction that has failed."""
    LINGERING = auto()
    """It is discarded. The socket stays open after the last reply, which a reset could destroy."""
    ENDED = auto()
    """It is discarded. The socket closes after the last reply."""


class Peer(IntEnum):
    """The client's side of its socket. It only moves forward."""

    CONNECTED = auto()
    HALF_CLOSED = auto()
    GONE = auto()


class Event(Enum):
    """Something that the client, its session or the proxy has done."""

    REJECTION = "the proxy does not accept the client"
    PROTOCOL_ERROR = "the client has sent something other than requests"
    EOF = "the client sends nothing more"
    LOSS = "the socket is closed"
    TIMEOUT = "the client has left because its write had no reply"
    FAILURE = "the session has refused the client's requests"
    RECOVERY = "the pipeline that has failed is over"
    SESSION_CLOSED = "the session has delivered its last reply"
    END = "the proxy takes no further request"
    LINGER = "the proxy takes no further request, but the client may still send some"
    CUT = "the proxy stops in the middle of a pipeline"
    ABORT = "the proxy drops the client"


class Effect(Enum):
    """Something that `Client` has to do."""

    DISCARD = "free the input that was not parsed"
    WITHDRAW = "send none of the requests again"
    RESUME = "let the session execute requests again"
    CLOSE = "close the socket after the replies"
    DROP = "drop the socket, the replies and the requests"
    END_SESSION = "let the session finish its requests, and close"


OPEN, CUT, REFUSING, LINGERING, ENDED = State
DISCARD, WITHDRAW, RESUME, CLOSE, DROP, END_SESSION = Effect

TABLE: Final[dict[State, dict[Event, tuple[State, list[Effect]]]]] = {
    OPEN: {
        Event.REJECTION: (ENDED, []),
        Event.PROTOCOL_ERROR: (LINGERING, [DISCARD]),
        Event.EOF: (OPEN, []),  # the backlog still executes, as in Redis
        Event.LOSS: (OPEN, []),
        Event.TIMEOUT: (ENDED, [DISCARD, WITHDRAW, END_SESSION]),
        Event.FAILURE: (REFUSING, []),
        Event.SESSION_CLOSED: (ENDED, [DISCARD, CLOSE]),
        Event.END: (ENDED, [DISCARD, END_SESSION]),
        Event.LINGER: (LINGERING, [DISCARD, END_SESSION]),
        Event.CUT: (CUT, [END_SESSION]),
        Event.ABORT: (ENDED, [DISCARD, DROP, END_SESSION]),
    },
    CUT: {
        Event.EOF: (CUT, []),
        Event.LOSS: (CUT, []),
        Event.TIMEOUT: (ENDED, [DISCARD, WITHDRAW, END_SESSION]),
        Event.FAILURE: (REFUSING, []),
        Event.SESSION_CLOSED: (LINGERING, [DISCARD, CLOSE]),
        Event.ABORT: (ENDED, [DISCARD, DROP, END_SESSION]),
    },
    REFUSING: {
        Event.EOF: (REFUSING, []),
        Event.LOSS: (REFUSING, []),
        Event.TIMEOUT: (ENDED, [DISCARD, WITHDRAW, END_SESSION]),
        Event.FAILURE: (REFUSING, []),
        Event.RECOVERY: (OPEN, [RESUME]),
        Event.END: (ENDED, [DISCARD, CLOSE, END_SESSION]),
        Event.LINGER: (LINGERING, [DISCARD, CLOSE, END_SESSION]),
        Event.ABORT: (ENDED, [DISCARD, DROP, END_SESSION]),
    },
    LINGERING: {
        Event.EOF: (ENDED, []),
        Event.LOSS: (ENDED, []),
        Event.FAILURE: (LINGERING, [CLOSE]),
        Event.SESSION_CLOSED: (LINGERING, [CLOSE]),
        Event.ABORT: (ENDED, [DROP, END_SESSION]),
    },
    ENDED: {
        Event.EOF: (ENDED, []),
        Event.LOSS: (ENDED, []),
        Event.TIMEOUT: (ENDED, [WITHDRAW, END_SESSION]),
        Event.FAILURE: (ENDED, [CLOSE]),
        Event.SESSION_CLOSED: (ENDED, [CLOSE]),
        Event.ABORT: (ENDED, [DROP, END_SESSION]),
    },
}

_DEPARTURES: Final = {
    Event.EOF: Peer.HALF_CLOSED,
    Event.LOSS: Peer.GONE,
    Event.REJECTION: Peer.GONE,
    Event.ABORT: Peer.GONE,
}


class Lifecycle:
    """The state of one connection."""

    def __init__(self) -> None:
        self.state, self.peer = OPEN, Peer.CONNECTED

    def advance(self, event: Event) -> list[Effect]:
        """Enter the next state, and return the effects."""
        if event not in TABLE[self.state]:
            raise AssertionError(f"a client in the state {self.state.name} cannot have the event {event.name}")
        state, effects = TABLE[self.state][event]
        self.peer = max(self.peer, _DEPARTURES.get(event, Peer.CONNECTED))
        self.state = ENDED if state is LINGERING and self.peer is not Peer.CONNECTED else state
        return effects
