"""Sessions of `play` in virtual time, and a replica program that stores nothing."""

from simulator.manual.profiles import EXTENDED
from simulator.play.language import COMMANDS, CommandError
from simulator.play.session import Session
from simulator.virtual.stepped.cluster import SteppedCluster

FORMS = (
    "put K V;put K V;put K V N;put K V &;get K;get K N;get K &;kill N;kill N N;restart N;restart N N;restart N &;"
    "pause N;resume;resume N &;partition N;partition N N;heal;heal &;wait;wait 0.004;wait until leader;timeout N;"
    "timeout N &;timeout N N;timeout N N &;drop N N;drop N N;drop leader N 2;"
    "step;step 7;step actors;step actors 5;step until voted;status;logs"
)
JUNK = (
    "",
    "''",
    "'",
    "\\",
    "-1",
    "nan",
    "1e9",
    "²",
    "٣",
    "9" * 900,
    "é" * 2000,
    "\0",
    "\udc80",
    "&",
    "|",
    "until",
    "0",
)
FORGETFUL = """
import json, os, socket, sys
port, me = int(sys.argv[1]), sys.argv[2]
open(f"{os.getpid()}.pid", "w").close()
link = socket.socket(type=socket.SOCK_DGRAM)
def send(**fields):
    link.sendto(json.dumps({"src": me, "leader": "0000", **fields}).encode(), ("127.0.0.1", port))
send(dst="FFFF", type="hello")
send(dst=me, type="beat")
while True:
    if "MID" in (request := json.loads(link.recv(65535))):
        send(dst=request["src"], type="ok", MID=request["MID"], value="")
"""


def new_session(nodes: int = 5, seed: int = 1, profile=EXTENDED) -> Session:
    cluster = SteppedCluster(nodes, seed, profile=profile)
    cluster.transcript.take()
    return Session(cluster)


def output(session: Session, *lines: str) -> str:
    return "\n".join(printed for line in lines for printed in session.execute(line))


def output_or_error(session: Session, line: str) -> str:
    try:
        return output(session, line)
    except CommandError as error:
        return str(error)


def generated_line(random):
    if random.random() < 0.2:
        name = random.choice([*sorted(COMMANDS.keys() - {"save", "page", "undo", "quit"}), "kil", ""])
        return " ".join([name, *random.choices(JUNK, k=random.randrange(4))])
    words = {"K": "ab", "V": ["1", "2", "''", "'é x'"], "N": [*"01234", "leader", "leader", "follower"]}
    return " ".join(random.choice(words.get(word, [word])) for word in random.choice(FORMS.split(";")).split())
