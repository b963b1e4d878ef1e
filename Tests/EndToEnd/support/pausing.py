"""Pauses a test before its lines, as a busy machine may. A test that fails under these pauses races a timer."""

import contextlib
import os
import random
import sys
import time

SHORTEST_SECONDS, LONGEST_SECONDS = 0.2, 1.2

# Each line pauses once in a process, so loops and parameters do not multiply the time.
_paused = set()


@contextlib.contextmanager
def pausing(seed, report):
    """Pauses the calling thread before each new line of a test file. `report` gets the line and the length of each pause."""
    def at_line(frame, event, _):
        place = (frame.f_code.co_filename, frame.f_lineno)
        if event == "line" and place not in _paused:
            _paused.add(place)
            name = f"{os.path.basename(place[0])}:{place[1]}"
            seconds = random.Random(f"{seed} {name}").uniform(SHORTEST_SECONDS, LONGEST_SECONDS)
            report(name, seconds)
            time.sleep(seconds)
        return at_line

    def at_call(frame, _event, _):
        code = frame.f_code
        # Comprehensions and lambdas belong to a line that has had its pause.
        is_traced = os.path.basename(code.co_filename).startswith("test_") and not code.co_name.startswith("<")
        return at_line if is_traced else None

    previous = sys.gettrace()
    sys.settrace(at_call)
    try:
        yield
    finally:
        sys.settrace(previous)
