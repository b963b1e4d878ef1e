"""Caching with Coronet's leases and tags. Django's backend is `coronet_cache.django.CoronetCache`."""

from .cache import Cache

__all__ = ["Cache"]
