"""Django's sessions in its Redis cache. Every request reads a session, one in three changes it, and one in ten logs in."""

import os
import sys

from django.conf import settings
from django.contrib.sessions.backends.cache import SessionStore

settings.configure(
    SECRET_KEY="benchmark",
    CACHES={"default": {"BACKEND": "django.core.cache.backends.redis.RedisCache", "LOCATION": os.environ["REDIS_URL"]}},
)
keys = []

for line in sys.stdin:
    for number in range(int(line)):
        if number % 10 == 0:
            session = SessionStore()
            session.update({"user": number, "cart": [f"article {item}" for item in range(30)]})
            session.create()
            keys.append(session.session_key)
        session = SessionStore(keys[number % len(keys)])
        assert session["cart"]
        if number % 3 == 0:
            session["seen"] = number
            session.save()
    print("done", flush=True)
