"""An application that finds another node: failover_app.py MODE NAME HOST:PORT... See tests/support/failover_clients.ts."""
import json
import logging
import socket
import sys
import time

import redis
from redis.cluster import ClusterNode, RedisCluster
from redis.sentinel import Sentinel

RETRY_SECONDS = 0.02
ERRORS = (redis.RedisError, redis.exceptions.RedisClusterException)


def cluster(nodes):
    return RedisCluster(startup_nodes=[ClusterNode(host, port) for host, port in nodes])


def sentinel(nodes):
    return Sentinel(nodes, sentinel_kwargs=without_retries()).master_for("mymaster")


def without_retries():
    """Since version 6, redis-py retries a sentinel that is down for several seconds before it asks the next one."""
    return {"retry": None} if redis.VERSION >= (6,) else {}


def dns(nodes):
    """The name resolves to all nodes, as if it had a record for each."""
    resolve = socket.getaddrinfo
    socket.getaddrinfo = lambda _host, _port, *rest: [found for node in nodes for found in resolve(*node, *rest)]
    return redis.Redis(host="redis.invalid")


def run_operations(client, name):
    keys = [f"{name} {i}" for i in range(20)]
    for key in keys:
        client.set(key, key)
    assert [client.get(key).decode() for key in keys] == keys
    key = "{%s}" % name
    assert client.pipeline().rpush(key, "a", "b").llen(key).execute() == [2, 2]
    assert client.blpop(key, timeout=10) == (key.encode(), b"a")
    is_cluster = isinstance(client, RedisCluster)
    # Its cluster client has transactions since version 6.
    pipeline = client.pipeline(transaction=not is_cluster or redis.VERSION >= (6,))
    assert pipeline.incr(key + "n").incr(key + "n").execute() == [1, 2]
    assert client.eval("return redis.call('incr', KEYS[1])", 1, key + "n") == 3
    listed = client.keys(f"{name} *", **({"target_nodes": RedisCluster.PRIMARIES} if is_cluster else {}))
    for found in listed, client.scan_iter(f"{name} *", count=1000):
        assert sorted(key.decode() for key in found) == sorted(keys)


def get_message(client, name):
    with client.pubsub() as subscriber:
        subscriber.subscribe(name)
        assert subscriber.get_message(timeout=60)["type"] == "subscribe"
        client.publish(name, "hello")
        assert subscriber.get_message(timeout=60)["data"] == b"hello"


def write_numbers(client, name):
    written, pause, last = 0, 0, time.monotonic()
    while True:
        try:
            client.sadd("{foo}" + name, written)
            written += 1
            pause, last = max(pause, time.monotonic() - last), time.monotonic()
            if client.exists("{foo}stop"):
                return {"written": written, "pauseMs": pause * 1000}
        except ERRORS:
            pass
        time.sleep(RETRY_SECONDS)


def main(mode, name, *addresses):
    logging.disable()
    client = globals()[mode]([(host, int(port)) for host, port in (address.split(":") for address in addresses)])
    run_operations(client, name)
    get_message(client, name)
    outcome = write_numbers(client, name)
    get_message(client, name)
    print(json.dumps(outcome))


main(*sys.argv[1:])
