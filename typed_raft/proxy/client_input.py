"""The input of one client of the proxy, from its socket until its replies, and the memory that it takes."""

from collections import deque
from typing import Final

from protocol.resp.parser import Limits, ProtocolError, Request, RequestParser, memory_of
from typed_raft.proxy.pipeline_pieces import PipelinePieces

_SMALL_BYTES: Final = 4096
"""Size up to which reads are joined in the backlog, where tiny pieces would take many times their size."""

_LIMITS: Final = Limits()


class ClientInput:
    """A backlog of unparsed bytes, and the size of the parsed requests that have no reply yet.

    Parsed requests take 5 to 100 times the memory of their bytes, so input is parsed only shortly before its turn.
    """

    def __init__(self) -> None:
        self._backlog: Final[deque[bytes]] = deque()
        self.backlog_bytes = 0
        self._parser: Final = RequestParser()
        self.incomplete_bytes = 0
        self._groups: Final[deque[tuple[int, int]]] = deque()
        """The memory of the requests that were parsed together, each after the number of replies that frees it."""
        self.parsed_bytes = 0
        """The estimated memory of the unanswered requests, including an incomplete one."""
        self._count = self.answered = 0
        """The numbers of requests that were parsed, and that were released."""
        self.is_new = True
        self.is_early = False
        """True if the client still lacked a reply when its latest input arrived."""
        self.pieces: Final = PipelinePieces()
        self.is_open = self.may_continue = False
        """True if input follows the requests that were parsed last; and if they may continue an earlier pipeline."""

    def note_bypassed(self, count: int, answered: int) -> None:
        """Note that the session has got requests which were not parsed here, and has now answered so many."""
        self._count, self.answered = self._count + count, answered

    def add(self, data: bytes) -> None:
        """Append bytes to the backlog."""
        if self._backlog and len(self._backlog[-1]) + len(data) <= _SMALL_BYTES:
            self._backlog[-1] += data
        else:
            self._backlog.append(data)
        self.backlog_bytes += len(data)

    def parse(self, bytes_max: int) -> tuple[list[Request], str]:
        """Parse the start of the backlog. Return the complete requests, and the protocol error after them, if any."""
        data = self._backlog.popleft()
        if len(data) > bytes_max:
            self._backlog.appendleft(data[bytes_max:])
            data = data[:bytes_max]
        self.backlog_bytes -= len(data)
        return self.parse_piece(data)

    def parse_piece(self, data: bytes) -> tuple[list[Request], str]:
        """Parse bytes that precede the backlog, and return the same as `parse`."""
        error = ""
        try:
            requests = self._parser.receive(data, _LIMITS)
        except ProtocolError as failure:
            requests, error = failure.found, str(failure)
        incomplete_bytes = self._parser.buffered_bytes
        self.parsed_bytes += incomplete_bytes - self.incomplete_bytes
        self.incomplete_bytes = incomplete_bytes
        self.is_open = self.backlog_bytes + incomplete_bytes > 0
        self.may_continue = self.pieces.add(len(data), requests, is_open=self.is_open, is_early=self.is_early)
        if requests:
            self._count += len(requests)
            self._groups.append((self._count, size := memory_of(requests)))
            self.parsed_bytes += size
        return requests, error

    def release(self, answered: int) -> None:
        """Stop counting the first `answered` requests of the connection."""
        self.answered = answered
        while self._groups and self._groups[0][0] <= answered:
            self.parsed_bytes -= self._groups.popleft()[1]

    def discard(self) -> None:
        """Free the backlog and an incomplete request."""
        self._backlog.clear()
        self._parser.reset()
        self.parsed_bytes -= self.incomplete_bytes
        self.backlog_bytes = self.incomplete_bytes = 0
