"""Django's cache backend, and page caching on top of it."""

from .backend import CoronetCache
from .pages import FetchFromCacheMiddleware, UpdateCacheMiddleware, cache_page, tag_page

__all__ = ["CoronetCache", "FetchFromCacheMiddleware", "UpdateCacheMiddleware", "cache_page", "tag_page"]
