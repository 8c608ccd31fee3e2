"""Bugs in handling damaged or hostile datagrams."""

from typing import Final

from simulator.scenarios.events import Hostile
from tests.mutants.mutant import Edit, Mutant

_CODEC: Final = "messages/codec.py"
_SOCKET_READER: Final = "actors/socket_reader.py"

DATAGRAMS: Final = (
    Mutant(
        name="checksum-mismatch-taken-for-reencoding",
        file=_CODEC,
        right='stamp.clock if stamp.crc == f"{checksum:08x}" else 0',
        wrong="stamp.clock",
        bug="A datagram whose checksum does not match is assumed to be re-encoded JSON.",
        shows="A byte changes in transit, the JSON stays valid, and an entry or a term is different.",
    ),
    Mutant(
        name="unknown-sender-accepted",
        file=_SOCKET_READER,
        right="""\
        elif self._is_foreign(decoded) or decoded.src in self._own_names:
            self._reject(payload, "foreign_source", "$.src", f"{decoded.type} from {decoded.src}")
        elif decoded.dst not in self._own_names:
            self._reject(payload, "foreign_destination", "$.dst", f"for {decoded.dst}")
        elif not stamp and not isinstance(decoded, FromClient):
""",
        wrong="""\
        elif decoded.dst not in self._own_names:
            self._reject(payload, "foreign_destination", "$.dst", f"for {decoded.dst}")
        elif decoded.src in self._peers and not stamp:
""",
        bug="Only messages from known peers are validated; those of other senders are accepted.",
        shows="An unknown sender repeats a vote or an acknowledgement, which counts or stops the replica.",
        needs=Hostile,
        also=(
            Edit(
                file="actors/consensus/actor.py",
                right="is_member = message.src in state.peers",
                wrong="is_member = True",
            ),
        ),
    ),
    Mutant(
        name="damaged-datagram-ends-its-batch",
        file=_SOCKET_READER,
        right="""\
                case None | Hello():
                    pass
""",
        wrong="""\
                case None:
                    break
                case Hello():
                    pass
""",
        bug="The datagrams that follow a damaged one in the same batch are dropped with it.",
        shows="A client's request follows a damaged datagram in the socket, and never gets a reply.",
    ),
    Mutant(
        name="nested-datagram-stops-the-replica",
        file=_CODEC,
        right="    except (msgspec.DecodeError, RecursionError) as error:\n        return Rejection(",
        wrong="    except msgspec.DecodeError as error:\n        return Rejection(",
        bug="A datagram that is nested too deeply raises an exception instead of being rejected.",
        shows="A frame of many brackets stops its receiver.",
        situation="nested_frames",
    ),
)
