"""Django's cache framework. The argument is the backend: `built-in` or `django-redis`."""

import os
import sys

from django.conf import settings
from django.core.cache import cache

BACKENDS = {"built-in": "django.core.cache.backends.redis.RedisCache", "django-redis": "django_redis.cache.RedisCache"}


def main(backend: str) -> None:
    settings.configure(CACHES={"default": {"BACKEND": BACKENDS[backend], "LOCATION": os.environ["REDIS_URL"]}})
    users = {f"user:{number}": {"id": number} for number in range(200)}
    cache.set_many(users, timeout=600)
    print(cache.get_many([*users, "missing"]) == users)
    print(cache.add("visits", 1), cache.add("visits", 5), cache.incr("visits", 2), cache.get_or_set("lazy", lambda: "made"))
    cache.delete_many([f"user:{number}" for number in range(50)])
    print(len(cache.get_many(users)), cache.touch("user:99", 60))
    if backend == "django-redis":
        with cache.lock("job", timeout=60):
            print(cache.delete_pattern("user:*"), sorted(cache.keys("*")) == ["job", "lazy", "visits"])
    cache.clear()
    print(cache.get("visits"), len(cache.get_many(users)))


main(sys.argv[1])
