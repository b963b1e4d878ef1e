"""Values that resemble each other, as the JSON of one application does."""

import json
import random


def records(count: int, kind: str = "order", first: int = 0) -> dict[bytes, bytes]:
    """By key. About 900 bytes each, which compress to half alone and to a fifth with a dictionary. Two kinds share no words."""
    chance = random.Random(kind)
    words = [chance.randbytes(9).hex() for _ in range(150)]
    chance.seed(f"{kind}{first}")
    return {
        f"{kind}:{number}".encode(): json.dumps({"id": number, **{name: chance.choice(words) for name in words[:20]}}).encode()
        for number in range(first, first + count)}
