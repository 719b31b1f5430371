"""redis-py. The checks without a failover are those that tests/frameworks runs with Debian's version."""
import os

from redis.cache import CacheConfig
from redis import Redis
from redis.cluster import ClusterNode, RedisCluster
from redis.sentinel import Sentinel

import redis_py_app
from waiting import LIMIT, wait

OPTIONS = {"decode_responses": True, "socket_timeout": LIMIT}


def addresses(variable):
    return [(host, int(port)) for host, port in (node.split(":") for node in os.environ[variable].split(","))]


class Scenario:
    def keys(self):
        """They are on different shards."""
        return [f"python:{type(self).__name__}:{tag}" for tag in ("{foo}", "{bar}")]

    def write(self, number):
        for key in self.keys():
            self.client.sadd(key, number)

    def read(self):
        first, second = (set(self.client.smembers(key)) for key in self.keys())
        return first & second


class SentinelScenario(Scenario):
    def check(self):
        sentinel = Sentinel(addresses("SENTINELS"), sentinel_kwargs={"retry": None, "socket_timeout": LIMIT})
        self.client = sentinel.master_for("mymaster", **OPTIONS)
        urls = [f"redis://{host}:{port}?socket_timeout={LIMIT}" for host, port in addresses("NODES")]
        for check in (
            redis_py_app.run_transactions,
            redis_py_app.refuse_changed_keys,
            redis_py_app.wait_for_elements,
            redis_py_app.get_messages,
            redis_py_app.use_databases,
            redis_py_app.hold_locks,
        ):
            check(urls[0], urls[-1])
        with Redis.from_url(urls[-1], protocol=3, cache_config=CacheConfig()) as caching:
            self.client.set("python:cached", "old")
            assert caching.get("python:cached") == b"old"
            self.client.set("python:cached", "new")
            wait(lambda: caching.get("python:cached") == b"new")


class ClusterScenario(Scenario):
    def check(self):
        nodes = [ClusterNode(*node) for node in addresses("CLUSTER_NODES")]
        client = self.client = RedisCluster(startup_nodes=nodes, **OPTIONS)
        pairs = {f"python:{i}": str(i) for i in range(20)}
        client.mset_nonatomic(pairs)
        assert client.mget_nonatomic(list(pairs)) == list(pairs.values())
        assert client.pipeline(transaction=True).incr("python:0").incr("python:0").execute() == [1, 2]
        assert client.evalsha(client.script_load("return redis.call('incr', KEYS[1])"), 1, "python:0") == 3
        with client.lock("python:lock"):
            assert not client.lock("python:lock").acquire(blocking=False)
        assert client.delete(*pairs) == len(pairs)
