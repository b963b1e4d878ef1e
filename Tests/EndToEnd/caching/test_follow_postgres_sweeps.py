"""A sweep of `coronet follow-postgres` deletes every key that a row could have, and no other. PostgreSQL is the judge of that."""

import datetime
import random
import uuid

import pytest

from support import settings
from support.postgres import VERSIONS, Postgres
from support.replication import ask
from support.shop import SCHEMA, Shop
from support.waiting import wait_for

MOODS = ["sad", "so so", "a.b", "x|y", "(é*", "it's", "7"]
TYPES = """;
    CREATE TYPE mood AS ENUM ('sad', 'so so', 'a.b', 'x|y', '(é*', 'it''s', '7');
    CREATE DOMAIN serial_number AS bigint;
    CREATE DOMAIN part_number AS serial_number;
    CREATE DOMAIN feeling AS mood;
    CREATE DOMAIN label AS text;
    CREATE FUNCTION is_text_of(value text, type text) RETURNS bool LANGUAGE plpgsql AS $$
        DECLARE printed text;
        BEGIN
            EXECUTE format('SELECT format(''%%s'', %L::%s)', value, type) INTO printed;
            RETURN printed = value;
        EXCEPTION WHEN data_exception THEN RETURN false;
        END $$
"""


@pytest.fixture(scope="module", params=[VERSIONS[0], pytest.param(VERSIONS[1], marks=pytest.mark.long)])
def postgres(request):
    with Postgres(version=request.param) as server:
        yield server


@pytest.fixture
def shop(postgres):
    return Shop(postgres, SCHEMA + TYPES)


def integers(bits, chance):
    """Also those that differ from a limit in one digit, on either side of it."""
    limit = 2 ** (bits - 1)
    near = [limit + step * 10**place for place in range(len(str(limit))) for step in (-1, 0, 1)]
    drawn = [chance.getrandbits(chance.randint(1, bits + 4)) for _ in range(40)]
    return [sign * each for each in [0, 7, *near, *drawn] for sign in (1, -1)]


def candidates(chance):
    """For each type, values and near misses of them."""
    numbers = [f"{chance.uniform(-1, 1) * 10 ** chance.randint(-5, 30):.{chance.randint(0, 9)}f}" for _ in range(40)]
    days = [datetime.date.fromordinal(chance.randint(1, 3_652_059)).isoformat() for _ in range(40)]
    return {
        "smallint": integers(16, chance), "integer": integers(32, chance), "bigint": integers(64, chance),
        "part_number": integers(64, chance),
        "numeric": [*(each for each in numbers if float(each)), 0, "0.00", "NaN", "nan", "1e5", ".5", "5.", "1,5", "1.2.3"],
        "boolean": ["t", "f", "true", "tf", "1"],
        "uuid": [*(uuid.UUID(int=chance.getrandbits(128)) for _ in range(20)), "a" * 32, "g" * 8 + "-0000" * 3 + "-" + "0" * 12],
        "date": [*days, "0044-03-15 BC", "5874897-12-31", "infinity", "-infinity", "2024-1-1", "2024-13-01", "2024-01-32", "2024-01-00"],
        "mood": [*MOODS, "aXb", "x", "y", "(", "happy"], "feeling": [*MOODS, "sa"],
    }


def variants(value):
    return [value.upper(), *(form.format(value) for form in ["{}", "{}:cart", "session:{}", "00{}", "+{}", " {}", "{}\n", "{}x", ""])]


def literal(text):
    return "'" + text.replace("'", "''") + "'"


def add_table(shop, name, columns):
    shop.run(f"CREATE TABLE {name} ({columns}); ALTER TABLE {name} REPLICA IDENTITY FULL; ALTER PUBLICATION coronet ADD TABLE {name}")


@pytest.mark.medium
def test_random_values_of_each_type_are_swept_and_near_misses_stay(shop, start):
    seed, cache = settings.seed(), start(cores=2)
    print(f"seed {seed}")
    rules, names, of_rows = [], set(), set()
    for kind, values in candidates(random.Random(seed)).items():
        add_table(shop, f"of_{kind}", f"id {kind}")
        rules += ["--key", f"of_{kind}={kind}:{{id}}"]
        texts = sorted({each for value in values for each in variants(str(value))})
        shop.run(f"INSERT INTO of_{kind} SELECT text::{kind} FROM unnest(ARRAY[{', '.join(map(literal, texts))}]) text "
                 f"WHERE is_text_of(text, '{kind}')")
        rows = {f"{kind}:{text}" for [text] in shop.run(f"SELECT id FROM of_{kind}")}
        assert 2 <= len(rows) < len(texts)
        names, of_rows = names | {f"{kind}:{text}" for text in texts}, of_rows | rows
    with cache.connect(timeout=60) as connection:
        connection.pipeline([("SET", name, 1) for name in names])
        with shop.follower(cache, rules=rules):
            shop.settle(connection.ask)
            shop.await_sweeps()
        gone = names - {key.decode() for key in connection.ask("KEYS", "*")}
    assert {"stale": sorted(of_rows - gone), "lost": sorted(gone - of_rows)} == {"stale": [], "lost": []}


def test_the_text_of_a_template_is_literal_and_each_column_has_its_own_type(shop, start):
    cache = start()
    add_table(shop, "visits", "id int, day date")
    rules = ["--key", "visits=v.(*)[{{{id}}}]é:{day}", "--key", "visits=v:{id}", "--key", "visits=v:{day}"]
    swept = {"v.(*)[{7}]é:2024-02-29", "v:7", "v:2024-02-29"}
    kept = {"vX(*)[{7}]é:2024-02-29", "v.(*)[{7}]é:7", "v.(*)[{7}]é:2024-02-29:cart", "v:7:2024-02-29", "v:٧"}
    with shop.follower(cache, rules=rules):
        assert shop.invalidated(cache, [*swept, *kept], "TRUNCATE visits") == swept


@pytest.mark.quick("debian-text")
@pytest.mark.parametrize("kind", ["text", "varchar(20)", "label", "timestamptz", "float8", "int[]"])
def test_a_key_rule_for_any_other_type_is_refused_until_it_says_what_may_go(shop, start, kind):
    cache = start()
    add_table(shop, "users", f"name {kind}")
    ask(cache, "SET", "user:ada:cart", 1)
    for options in (["--check"], []):
        refused = shop.follower(cache, rules=["--key", "users=user:{name}"]).run_once(*options)
        assert refused.returncode == 1 and "{name:[^:]+}" in refused.stderr, refused
    assert ask(cache, "EXISTS", "user:ada:cart") == 1
    assert shop.run(f"SELECT FROM pg_replication_slots WHERE slot_name = '{shop.name}'") == []
    for rule in (["--key", "users=user:{name:[^:]+}"], ["--tag", "users=user:{name}"]):
        assert shop.follower(cache, rules=rule).run_once("--check").returncode == 0


def test_such_a_rule_is_refused_also_where_the_slot_exists(shop, start):
    cache = start()
    with shop.follower(cache):
        ask(cache, "SET", "page:lamp:draft", 1)
    refused = shop.follower(cache, rules=["--key", "products=page:{slug}"]).run_once()
    assert refused.returncode == 1 and "{slug:[^:]+}" in refused.stderr, refused
    assert ask(cache, "EXISTS", "page:lamp:draft") == 1


def test_a_date_has_a_known_form_only_in_the_iso_style(shop, node1):
    add_table(shop, "visits", "day date")
    follower = shop.follower(node1, rules=["--key", "visits=visits:{day}"])
    assert follower.run_once("--check").returncode == 0
    shop.run(f"ALTER DATABASE {shop.name} SET DateStyle = German")
    assert "{day:[^:]+}" in follower.run_once("--check").stderr


# The keys of each template that a sweep deletes, and those that it leaves.
EXPRESSIONS = {
    "a:{slug:[^:]+}": (["a:lamp", "a:é x"], ["a:lamp:draft", "a:"]),
    "b:{slug:.*}": (["b:", "b:lamp:draft", "b:two\nlines"], ["bb:lamp"]),
    "c:{slug:[a-z]{2,4}}:{id}": (["c:lamp:7"], ["c:lamps:7", "c:lamp:x"]),
    "d:{slug:lamp|desk}:page": (["d:lamp:page", "d:desk:page"], ["d:lamp:x:page", "d:x:desk:page"]),
    "e:{slug:^[a-z]+$}": (["e:lamp"], ["e:lamp7"]),
    # An expression takes the place of the type.
    "f:{id:[0-9]+(:reviews)?}": (["f:7", "f:007", "f:7:reviews"], ["f:-7", "f:7:cart"]),
}


def test_a_regular_expression_covers_the_whole_value_and_limits_only_sweeps(shop, start, tmp_path):
    cache = start()
    (tmp_path / "rules").write_text("".join(f"key products = {template}  # a comment\n" for template in EXPRESSIONS))
    swept, kept = ({name for names in each for name in names} for each in zip(*EXPRESSIONS.values(), strict=True))
    with shop.follower(cache, rules=["--rules", tmp_path / "rules"]):
        assert shop.invalidated(cache, [*swept, *kept], "TRUNCATE products") == swept
        changed = shop.invalidated(cache, [*swept, *kept], "INSERT INTO products (id, slug) VALUES (7, 'lamp:draft')")
        assert changed == {"a:lamp:draft", "b:lamp:draft", "f:7"}


def test_an_anchor_inside_an_expression_is_refused(shop, node1):
    refused = shop.follower(node1, rules=["--key", "products=page:{slug:^a$|^b$}"]).run_once("--check")
    assert refused.returncode != 0 and "leave out ^ and $" in refused.stderr, refused


ID = "123e4567-e89b-12d3-a456-426614174000"


@pytest.mark.medium
@pytest.mark.parametrize(("migration", "swept"), [
    ("ALTER TABLE users ALTER id TYPE bigint", {"user:7", "user:5000000000"}),
    ("ALTER TABLE users ALTER id TYPE uuid USING md5(id::text)::uuid", {"user:7", f"user:{ID}"}),
    ("ALTER TABLE users ALTER id TYPE text", {"user:7"}),
    ("ALTER TABLE users DROP id", {"user:7"}),
])
def test_a_running_follower_still_sweeps_the_keys_of_a_columns_earlier_type(shop, start, migration, swept):
    cache, names = start(), ["user:7", "user:5000000000", f"user:{ID}", "user:7:cart"]
    add_table(shop, "users", "id int, name text")
    with shop.follower(cache, rules=["--key", "users=user:{id}"]) as follower:
        assert shop.invalidated(cache, names, migration, "TRUNCATE users") == swept
        if migration.endswith("text"):
            follower.wait_for_log("the next start will fail")


def test_a_label_that_an_enum_has_just_gained_or_lost_is_swept(shop, start):
    cache = start()
    add_table(shop, "users", "mood mood")
    migration = "ALTER TYPE mood ADD VALUE 'glad'", "ALTER TYPE mood RENAME VALUE 'sad' TO 'blue'"
    with shop.follower(cache, rules=["--key", "users=users:{mood}"]):
        gone = shop.invalidated(cache, ["users:glad", "users:sad", "users:blue", "users:count"], *migration, "TRUNCATE users")
    assert gone == {"users:glad", "users:sad", "users:blue"}


@pytest.mark.medium
def test_a_follower_that_has_never_seen_a_column_deletes_nothing_for_its_rule_and_says_so(shop, start):
    cache = start()
    add_table(shop, "users", "id int")
    with shop.follower(cache, rules=["--key", "users=user:{id}"]) as follower:
        follower.kill()
        wait_for(lambda: shop.slot("active") == "f")
        shop.run("ALTER TABLE users RENAME id TO number")
        # The marker would tell it the column's type.
        ask(cache, "FLUSHALL")
        follower.start()
        assert shop.invalidated(cache, ["user:7:cart"], "TRUNCATE users") == set()
        follower.wait_for_log("the keys of 'key users=user:{id}' are not deleted")
