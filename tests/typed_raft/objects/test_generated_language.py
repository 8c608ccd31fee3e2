"""Every construct of the language gives the results of plain Python, or a refusal whose advice leads to them."""

import pytest

from tests.sizes import sized
from tests.typed_raft.objects.language import CONSTRUCTS, PLAIN, missing_names
from tests.typed_raft.objects.language_oracle import Case, is_same
from tests.typed_raft.objects.local_objects import rehearsed
from tests.typed_raft.objects.sweeping import seeds


def test_constructs_use_every_class_and_form_of_this_python():
    assert missing_names() == set()


@pytest.mark.parametrize("outer", ["set[<T>]", "frozenset[<T>]", "dict[<T>, int]"])
def test_member_that_would_come_back_without_a_hash_gets_advice(outer):
    holder = next(each for each in CONSTRUCTS if each.annotation == outer)
    for inner in CONSTRUCTS:
        if inner.value.startswith("frozendict(") or inner.value == "(<V>,)":
            (case := Case(0)).chain = [holder, inner, PLAIN["int"]]
            found = case.store().get(1)
            assert is_same(case.module.make(), found)


@pytest.mark.sweep
def test_each_value_comes_back_once_the_advice_is_followed_and_a_rehearsal_predicts_each_refusal(monkeypatch):
    for seed in seeds(sized(2000, sample=len(CONSTRUCTS) + 30), monkeypatch):  # the first seeds have one construct each
        case = Case(seed)
        try:
            case.run(rehearsed)
        except Exception as error:
            error.add_note("\n".join([f"seed {seed}", *case.log, *map(str, case.used)]))
            raise
