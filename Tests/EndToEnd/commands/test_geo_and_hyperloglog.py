"""Geospatial searches and HyperLogLog strings beside redis-server, from seeds."""

import math
import random

import pytest
from support.oracle import ask_both

CENTERS = [(13.4, 52.5), (179.9, 0), (-179.9, -60), (0, 84.9), (0, 0)]


def near(chance, center, degrees):
    longitude = (center[0] + chance.uniform(-degrees, degrees) + 180) % 360 - 180
    return longitude, max(-85, min(85, center[1] + chance.uniform(-degrees, degrees)))


def meters(one, other):
    (x1, y1), (x2, y2) = (map(math.radians, point) for point in (one, other))
    return 2 * 6372797.560856 * math.asin(
        math.sqrt(math.sin((y2 - y1) / 2) ** 2 + math.cos(y1) * math.cos(y2) * math.sin((x2 - x1) / 2) ** 2))


@pytest.mark.parametrize("degrees", [0.001, 1, 60])
def test_searches_find_every_place_inside(node1, oracle, degrees):
    chance = random.Random(1)
    with node1.connect() as ours, oracle.connect() as theirs:
        def both(*command):
            return ask_both(ours, theirs, *command)

        for center in CENTERS:
            both("GEOADD", "g", *[word for _ in range(60) for word in (*near(chance, center, degrees), chance.random())])
        names = both("ZRANGE", "g", 0, -1)
        both("GEOHASH", "g", *names)
        places = {name: tuple(map(float, point)) for name, point in zip(names, both("GEOPOS", "g", *names), strict=True)}
        found = 0
        for _ in range(60):
            both("GEODIST", "g", *chance.sample(names, 2))
            center, size = near(chance, chance.choice(CENTERS), degrees), chance.uniform(0, degrees * 200_000)
            circle = {name for name, place in places.items() if meters(center, place) <= size}
            box = {
                name for name, (x, y) in places.items()
                if meters(center, (center[0], y)) <= size / 2 and meters((center[0], y), (x, y)) <= size
            }
            assert set(ours.ask("GEOSEARCH", "g", "FROMLONLAT", *center, "BYRADIUS", size, "m")) == circle
            assert set(ours.ask("GEOSEARCH", "g", "FROMLONLAT", *center, "BYBOX", 2 * size, size, "m")) == box
            found += len(circle) + len(box)
        assert found > 500


def test_counts_and_strings_are_those_of_redis(node, redis):
    with node.connect() as ours, redis.connect() as theirs:
        added = 0
        # From sparse to dense.
        for size in [1, 5, 50, 500, 700, 3000, 20_000]:
            elements = [f"{number}{'x' * (number % 19)}" for number in range(added, added + size)]
            added += size
            for command in [
                ["PFADD", "a", *elements], ["PFADD", "a", elements[0]], ["PFADD", "b", f"other {size}"],
                ["PFCOUNT", "a"], ["PFCOUNT", "a", "b"], ["PFMERGE", "b", "a"], ["PFCOUNT", "b"],
            ]:
                assert ours.ask(*command) == theirs.ask(*command), command[:2]
            for source, target in [(ours, theirs), (theirs, ours)]:
                target.ask("SET", "copy", source.ask("GET", "a"))
                assert target.ask("PFCOUNT", "copy") == source.ask("PFCOUNT", "a")
                target.ask("PFADD", "copy", *range(20))
            assert ours.ask("PFCOUNT", "copy") == theirs.ask("PFCOUNT", "copy")
        assert ours.ask("GET", "a")[16:] == theirs.ask("GET", "a")[16:]
