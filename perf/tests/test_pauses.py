"""What of a wait is the machine's."""

from harness.pauses import Pauses, overlap, union


def test_time_in_which_two_sleepers_were_late_counts_once():
    assert union([(50, 60), (10, 30), (20, 40), (40, 45)]) == [(10, 45), (50, 60)]


def test_only_what_lies_within_the_wait_is_taken_off():
    late = [(0, 10), (20, 30), (40, 60), (90, 99)]
    assert overlap(late, 25, 50) == 5 + 10
    assert overlap(late, 30, 40) == 0
    assert overlap(late, 5, 95) == 5 + 10 + 20 + 5


def test_each_wait_has_its_own_standstill():
    pauses = Pauses.parse("wait 1000 4000\nwait 9000 9500\nlate 900 2500\nlate 2000 3500\nlate 9500 9900\nasked 7000\n")
    assert (pauses.asked, pauses.waits, pauses.own, pauses.latest) == (7000, (3000, 500), (500, 500), 1600)
    both = pauses + pauses
    assert (both.asked, len(both.waits)) == (14000, 4)


def test_the_beginning_has_the_waits_that_reach_into_it():
    text = "wait 0 9000\nwait 9500 12500\nwait 20000 21000\nwait 60000000 70000000\nasked 4\n"
    assert Pauses.parse(text, began=10_000).at_beginning == 3000
    assert Pauses.parse(text, began=13_000).at_beginning == 1000
