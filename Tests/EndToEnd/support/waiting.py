"""What happens beside a test is waited for, with a bound."""

import time


def wait_for(condition, what: str = "it did not happen in time", seconds=20, every=0.05):
    """Polls until `condition()` holds; gives what it gave."""
    deadline = time.monotonic() + seconds
    while True:
        # Once more after the end: the machine may have stood still until then.
        is_last = time.monotonic() >= deadline
        found = condition()
        if found:
            return found
        if is_last:
            raise AssertionError(what)
        time.sleep(every)  # leaves the processor to whoever is waited for
