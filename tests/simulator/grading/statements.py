"""Checks of a report's statements against its trail. They know the fixtures' formats, and use no code of the grader."""

import base64
import json
import re
import zlib
from itertools import pairwise
from pathlib import Path
from types import SimpleNamespace

from simulator.explain.formatting import abridged

_KINDS = {"request_vote": "ask", "requestvote": "ask", "appendentries": "append"}
_ROUNDING_S = 0.001
_NAME, _NAMES, _COUNT, _TIME = r"(\d{4})", r"((?:\d{4}(?:, | and )?)+)", r"([\d,]+)", r"([\d.]+)"
_BEHAVIOUR = re.compile(
    r"elect|\bvote[sd]?\b|campaigns|campaigned|acts as|replicates|stores|appends|overwrites|lacks|\b(has|have) it"
)
"""An event with one of these words says what a replica did, so it needs a check. Others say what the test did."""
_HINTS, _EVENTS = {}, {}


def _checks(table, pattern):
    pattern = pattern.format(name=_NAME, names=_NAMES, count=_COUNT, time=_TIME)
    return lambda check: table.setdefault(re.compile(pattern), check)


def _names(text):
    return set(re.findall(_NAME, text))


def _number(text):
    return int(text.replace(",", ""))


class Trail:
    """The messages of a test, each with `at`, `src`, `dst`, `kind`, `term`, `yes`, and its time of delivery `got`."""

    def __init__(self, directory):
        self.events = [json.loads(line) for line in (Path(directory) / "network.jsonl").read_text().splitlines()]
        arrivals = {each["number"]: each["at"] for each in reversed(self.of("datagram.arrived"))}
        self.sent = [_message(each, arrivals) for each in self.of("datagram.sent")]
        self.requests = {each["message"]["MID"]: each for each in self.of("request.sent")}
        self.end = max(each.get("at", 0) for each in self.events)
        self.stall, self.leadership = [], []

    def of(self, kind):
        return [each for each in self.events if each["event"] == kind]

    def find(self, among=None, **fields):
        among = self.sent if among is None else among
        return [each for each in among if all(getattr(each, name) == value for name, value in fields.items())]

    def voters(self, candidate, term):
        return {each.src for each in self.find(kind="vote", dst=candidate, term=term, yes=True) if each.got}

    def leaderships(self, among=None):
        return {(each.src, each.term) for each in self.find(among, kind="append")}

    def acknowledged(self, field, label):
        """Return the last acknowledged put whose key or value has a label, and its reply."""
        replies = [each for each in self.of("request.answered") if each["message"]["type"] == "ok"]
        pairs = [(self.requests[each["message"]["MID"]]["message"], each) for each in replies]
        return [each for each in pairs if each[0]["type"] == "put" and re.match(rf"{label}\D", each[0][field])][-1]


def _message(event, arrivals):
    body = event["message"]
    if "body" in body:
        body = json.loads(zlib.decompress(base64.b64decode(body["body"])))
    kind = body.get("what", event["type"]).lower()
    return SimpleNamespace(
        at=event["at"],
        src=event["src"],
        dst=event["dst"],
        kind=_KINDS.get(kind, kind),
        term=body["term"],
        yes=next((body[name] for name in ("granted", "success", "yes", "ok") if name in body), None),
        got=event["at"] if event["fate"] == "delivered" else arrivals.get(event["number"]),
        body=body,
        raw=event["message"],
    )


def false_statements(result):
    """Return the sentences before the guess, and the events, that the trail refutes or that have no check."""
    trail = Trail(Path(result.page).parent)
    facts = re.split(r"(?<=\.) ", result.advice.partition("Guess: ")[0])
    wrong = [each for each in facts if each and not _holds(_HINTS, each.removesuffix("."), trail)]
    for at, text in (line.split(maxsplit=1) for line in result.events if re.match(r" *\d+\.\d{3}  ", line)):
        is_claim = _BEHAVIOUR.search(text) or any(each.fullmatch(text) for each in _EVENTS)
        if is_claim and not _holds(_EVENTS, text, trail, float(at) + _ROUNDING_S):
            wrong.append(text)
    return wrong


def _holds(table, text, *arguments):
    found = [(check, match) for pattern, check in table.items() if (match := pattern.fullmatch(text))]
    return bool(found) and all(check(*arguments, *match.groups()) for check, match in found)


# The account of a stall. Its first sentence selects the messages that the others are about.


@_checks(_HINTS, r"From {time} s to {time} s, {names} exchanged {count} messages?(?:, in terms? (\d+)(?: to (\d+))?)?")
def _period(trail, since, until, group, count, first, last):
    within = [each for each in trail.sent if each.got and {each.src, each.dst} <= _names(group)]
    within = [each for each in within if each.at <= float(until) + _ROUNDING_S]
    least, most = (sum(each.at >= float(since) + sign * _ROUNDING_S for each in within) for sign in (1, -1))
    trail.stall = within[len(within) - _number(count) :]
    terms = [each.term for each in trail.stall]
    return least <= _number(count) <= most and (
        not first or (min(terms), max(terms)) == (int(first), int(last or first))
    )


@_checks(_HINTS, r"Recognized among them: {count} vote requests?(?:, {count} granted votes? and {count} refusals?)?")
def _ballots(trail, *counts):
    wanted = ({"kind": "ask"}, {"kind": "vote", "yes": True}, {"kind": "vote", "yes": False})
    pairs = zip(wanted, counts, strict=True)
    return all(len(trail.find(trail.stall, **each)) == _number(count) for each, count in pairs if count)


@_checks(_HINTS, r"None is recognized as a leader's")
def _no_leader(trail):
    return not trail.leaderships(trail.stall)


@_checks(
    _HINTS,
    r"(?:They show (\d+) leaderships; in the last, )?"
    r"{name} names itself leader(?: in term (\d+))?(, and no message of a later term is recognized as a leader's)?",
)
def _leader(trail, count, name, term, _):
    found = trail.leaderships(trail.stall)
    trail.leadership = trail.find(trail.stall, kind="append", src=name, **{"term": int(term)} if term else {})
    return (
        trail.leadership
        and (not term or int(term) == max(each for _, each in found))
        and int(count or len(found)) == len(found)
    )


@_checks(_HINTS, r"Its commit index (?:stays at (\d+)|goes from (\d+) to (\d+))")
def _commit(trail, only, first, last):
    commits = [each.body["commit"] for each in trail.leadership]
    return set(commits) == {int(only)} if only else (commits[0], commits[-1]) == (int(first), int(last))


def _replies(trail):
    first = trail.leadership[0]
    return [each for each in trail.find(trail.stall, kind="appended", dst=first.src) if each.at >= first.at]


@_checks(
    _HINTS,
    r"Apart from elections, it gets {count} messages?(?:, with {count} rejections?)?, "
    r"and the last from {names} is (a rejection|not recognized as a rejection)",
)
def _answers(trail, count, rejections, senders, what):
    replies = _replies(trail)
    if "body" in trail.leadership[0].raw:  # neither replies nor votes can be recognized
        return what != "a rejection" and len(replies) <= _number(count)
    last = {each.src: each.yes for each in replies}
    counts = (len(replies), len(trail.find(replies, yes=False)) if rejections else 0)
    return counts == (_number(count), _number(rejections or "0")) and all(
        last[each] == (what != "a rejection") for each in _names(senders)
    )


@_checks(_HINTS, r"Apart from elections, it gets no message")
def _no_answers(trail):
    return not _replies(trail)


@_checks(_HINTS, r"{name} refuses {name} in term (\d+), in which it has not voted")
def _refusal(trail, voter, candidate, term):
    trail.refusal = trail.find(src=voter, dst=candidate, kind="vote", term=int(term), yes=False)[-1]
    earlier = [each for each in trail.find(src=voter, term=int(term)) if each.at < trail.refusal.at]
    return not any(each.kind == "ask" or (each.kind == "vote" and each.yes) for each in earlier)


@_checks(
    _HINTS,
    r"By their vote requests, its last entry has term (\d+) and index (\d+), "
    r"and that of {name} term (\d+) and index (\d+)",
)
def _logs(trail, own_term, own_index, candidate, term, index):
    def last_entry(name):
        request = [each for each in trail.find(src=name, kind="ask") if each.at <= trail.refusal.at][-1]
        return request.body["last_term"], request.body["last"]

    return (
        (int(own_term), int(own_index))
        == last_entry(trail.refusal.src)
        <= last_entry(candidate)
        == (int(term), int(index))
    )


# Wrong leaders and wrong replies.


@_checks(
    _HINTS,
    r"{name} led in term (\d+) with no vote of that term but its own and at most that of {names}, "
    r"and a majority is 3 of 5",
)
def _few_votes(trail, leader, term, voters):
    return (leader, int(term)) in trail.leaderships() and trail.voters(leader, int(term)) == _names(voters)


@_checks(_HINTS, r"{name} led in term (\d+), in which {names} refused it, and no vote for it is recognized")
def _no_votes(trail, leader, term, voters):
    refusing = {each.src for each in trail.find(kind="vote", dst=leader, term=int(term), yes=False)}
    has_led = (leader, int(term)) in trail.leaderships()
    return has_led and _names(voters) <= refusing and not trail.voters(leader, int(term))


@_checks(_HINTS, r"In term (\d+), {name} voted for both {names}")
def _two_votes(trail, term, voter, candidates):
    return all(voter in trail.voters(each, int(term)) for each in _names(candidates))


@_checks(_HINTS, r"In term (\d+), {name} campaigned, and also voted for {name}")
def _own_and_other_vote(trail, term, voter, rival):
    return trail.find(src=voter, kind="ask", term=int(term)) and voter in trail.voters(rival, int(term))


@_checks(_HINTS, r"One term had two leaders")
def _two_leaders(trail):
    return len(trail.leaderships()) > len({term for _, term in trail.leaderships()})


@_checks(_HINTS, r"{name}, the leader of term (\d+), acts as leader of term (\d+) without a campaign")
def _unelected(trail, name, before, term):
    has_led = {(name, int(before)), (name, int(term))} <= trail.leaderships()
    return has_led and not trail.find(src=name, kind="ask", term=int(term))


@_checks(_HINTS, r"{name} became leader although it had not received the log entry of the acknowledged put of (k\d+)")
def _outdated(trail, name, key):
    put, reply = trail.acknowledged("key", key)
    led_at = min(
        each.at
        for each in trail.find(src=name, kind="append")
        if each.at > reply["at"] and each.term > trail.find(src=reply["replica"], kind="append")[0].term
    )
    return not any(
        each.got and each.got < led_at and put["value"] in json.dumps(each.body) for each in trail.find(dst=name)
    )


@_checks(
    _HINTS, r"When {name} acknowledged (v\d+), that value had been seen in messages to (no other replica|[\d, and]+)"
)
def _spread(trail, name, value, receivers):
    put, reply = trail.acknowledged("value", value)
    carriers = [
        each for each in trail.sent if each.got and each.got <= reply["at"] and put["value"] in json.dumps(each.body)
    ]
    return reply["replica"] == name and {each.dst for each in carriers} - {name} == _names(receivers)


@_checks(_HINTS, r"{name} acknowledged (v\d+) before a majority could have it")
def _early(trail, name, value):
    put, reply = trail.acknowledged("value", value)
    got = [each for each in trail.sent if each.got and each.got <= reply["at"]]
    holders = {name, *(each.dst for each in got if put["value"] in json.dumps(each.body))}
    return reply["replica"] == name and len(holders) < 3


@_checks(_HINTS, r"{name} became leader before (v\d+) was seen in a message to it")
def _led_without(trail, name, value):
    put, reply = trail.acknowledged("value", value)
    got = [each.got for each in trail.find(dst=name) if each.got and put["value"] in json.dumps(each.body)]
    return any(reply["at"] < each.at <= min(got, default=trail.end) for each in trail.find(src=name, kind="append"))


@_checks(_HINTS, r"This happened before the test of this rule began")
@_checks(_HINTS, r"3 attempts ended in this way")
def _about_the_test(_):
    return True


# Timers and terms.


@_checks(_HINTS, r"(\d+) terms began within (\d+) s, although no message between the living replicas was lost")
def _many_terms(trail, count, seconds):
    firsts = {each.term: each for each in reversed(trail.sent)}.values()
    least, most = (sum(each.at > trail.end - int(seconds) + slack for each in firsts) for slack in (0.5, -0.5))
    trail.term_starts = sorted(firsts, key=lambda each: each.term)[-int(count) :]
    return least <= int(count) <= most and not any(each["fate"] == "cut off" for each in trail.of("datagram.sent"))


@_checks(_HINTS, r"A leader is recognized in (\d+) of them")
def _terms_with_leader(trail, count):
    return len({each.term for each in trail.term_starts} & {term for _, term in trail.leaderships()}) == int(count)


@_checks(_HINTS, r"(\d+) of them were begun by the leader of the term before")
def _self_deposed(trail, count):
    led = trail.leaderships()
    return sum((later.src, each.term) in led for each, later in pairwise(trail.term_starts)) == int(count)


@_checks(_HINTS, r"In the last (\d+) s, {names} sent each other no message")
def _silence(trail, seconds, group):
    return not any(each.at > trail.end - int(seconds) and {each.src, each.dst} <= _names(group) for each in trail.sent)


@_checks(
    _HINTS,
    r"They got (the vote request|an old heartbeat) of {name} every {time} s, "
    r"and one of them campaigned {time} s after the repeats had ended",
)
def _repeats(trail, what, sender, _, after_s):
    began, ended = (
        [each["at"] for each in trail.of("run.noted") if words in each["text"]][-1]
        for words in ("again and again", "repeats end")
    )
    by_number = dict(zip((each["number"] for each in trail.of("datagram.sent")), trail.sent, strict=True))
    repeated = [by_number[each["number"]] for each in trail.of("datagram.arrived") if began <= each["at"] <= ended]
    campaigns = [
        each.at for each in trail.find(kind="ask") if each.at > began and each.src in {each.dst for each in repeated}
    ]
    is_repeated = len(repeated) > 30 and {(each.src, each.kind) for each in repeated} == {
        (sender, "ask" if "vote" in what else "append")
    }
    return is_repeated and abs(campaigns[0] - ended - float(after_s)) < 0.01


@_checks(_HINTS, r"In the {time} s before its campaign, {name} got a message of {name} at least every {time} s")
def _heard(trail, period_s, follower, leader, gap_s):
    at = trail.find(src=follower, kind="ask")[-1].at
    times = sorted(
        [
            at,
            *(
                each.got
                for each in trail.find(src=leader, dst=follower, kind="append")
                if each.got and at - float(period_s) - 0.01 <= each.got <= at
            ),
        ]
    )
    return times[0] <= at - float(period_s) + 0.01 and all(b - a <= float(gap_s) for a, b in pairwise(times))


@_checks(_HINTS, r"{name} refused the vote request of {name}, and granted a copy of it right afterwards")
def _changed_its_mind(trail, voter, candidate):
    first, second = trail.find(src=voter, dst=candidate, kind="vote")[-2:]
    return (first.yes, second.yes, first.term) == (False, True, second.term)


@_checks(_HINTS, r"{name} got a reply from {name} {time} s earlier")
def _informed(trail, leader, follower, seconds):
    trail.leadership = trail.find(src=leader, kind="append")
    trail.replies = [
        each
        for each in trail.find(src=follower, dst=leader)
        if each.got and abs(trail.end - each.got - float(seconds)) < 0.06
    ]
    return trail.replies


@_checks(_HINTS, r"The reply had term (\d+), and its own term is (\d+)")
def _terms(trail, theirs, own):
    return trail.find(trail.replies, term=int(theirs)) and trail.leadership[-1].term == int(own)


# Events. Each check also gets the event's time.


def _did(trail, at, names, kind, within_s=float("inf")):
    """Return the last message of a kind from each replica up to a time, or [] if one has sent none recently."""
    found = [
        [each for each in trail.find(src=name, kind=kind) if at - within_s <= each.at <= at] for name in _names(names)
    ]
    return [each[-1] for each in found] if all(found) else []


@_checks(
    _EVENTS, r"{names}(?: asks [\d, and]+ for votes, and)? (?:acts|both act) as leader(?: too| of the majority.*|; .*)?"
)
@_checks(_EVENTS, r"(?:\(a\) |killed )?{name}, the (?:first )?leader.*")
def _leads(trail, at, names):
    return _did(trail, at, names, "append", 2.0)


@_checks(_EVENTS, r"{names} (?:acts as leader of|both act as leader:) term (\d+).*")
def _leads_in_term(trail, at, names, term):
    return all(
        (each, int(term)) in trail.leaderships(each for each in trail.sent if each.at <= at) for each in _names(names)
    )


@_checks(_EVENTS, r"{name}, the leader of term (\d+), acts as leader of term (\d+) without a campaign")
def _leads_unelected(trail, _, *groups):
    return _unelected(trail, *groups)


@_checks(_EVENTS, r"{names}(?:, still cut off,)? (?:campaigns?|has campaigned again)(?: in the same term)?(?:[,;] .*)?")
def _campaigns(trail, at, names):
    return _did(trail, at, names, "ask")


@_checks(_EVENTS, r"{names} campaign in the same term.*")
def _rivals(trail, at, names):
    terms = [
        {each.term for each in trail.find(src=name, kind="ask") if at - 2 < each.at <= at} for name in _names(names)
    ]
    return set.intersection(*terms)


@_checks(_EVENTS, r".*(?:gets?|get each other's) (?:the )?vote request of {name}.*")
def _request_exists(trail, at, name):
    return _did(trail, at, name, "ask")


@_checks(_EVENTS, r"{name} asks {names} for votes in term (\d+): (.*)")
def _asks(trail, at, name, voters, term, replies):
    later = [each for each in trail.find(dst=name, kind="vote") if each.at >= at - 2 * _ROUNDING_S]
    said = re.findall(rf"{_NAME} (votes|refuses)", replies)
    is_said = all(trail.find(later, src=voter, yes=word == "votes") for voter, word in said)
    return is_said and {each.dst for each in trail.find(src=name, kind="ask", term=int(term))} == _names(voters)


@_checks(_EVENTS, r"{name} to {name}: (\{{.*)")
def _quoted(trail, at, src, dst, text):
    near = [each for each in trail.find(src=src, dst=dst) if abs(each.at - at) <= 2 * _ROUNDING_S]
    return any(abridged(json.dumps(each.raw).encode()) == text for each in near)


@_checks(_EVENTS, r"get (k\d+) at {name} returns (\S+) \(MID (\S+)\)")
def _returned(trail, _, key, name, value, mid):
    replies = [each["message"] for each in trail.of("request.answered") if each["message"]["MID"] == mid]
    is_asked = trail.requests[mid]["replica"] == name and trail.requests[mid]["message"]["key"].startswith(key)
    return is_asked and any(
        re.match(rf"{value}\D" if value != "''" else "^$", each.get("value", "-")) for each in replies
    )
