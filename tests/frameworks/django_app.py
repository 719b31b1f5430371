"""An application that uses Django's cache. caches_test.ts calls its functions with the URLs of two nodes."""
from django.conf import settings
from django.core.cache import caches


def use_many_keys(*urls):
    settings.configure(CACHES={url: {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": url} for url in urls})
    first, second = (caches[url] for url in urls)
    items = {f"{kind}:{i}": i for kind in ("page", "user") for i in range(50)}
    first.set_many(items, timeout=600)
    assert second.get_many(items) == items
    with first.lock("counter"):
        assert second.incr("user:7", 3) == 10
    assert first.delete_pattern("page:*") == 50
    first.delete_many([f"user:{i}" for i in range(1, 50)])
    assert second.get_many(items) == {"user:0": 0}
