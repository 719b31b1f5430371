"""An application that uses redis-py. redis_py_test.ts calls its functions with the URLs of two nodes."""
import threading
from urllib.parse import parse_qsl, urlparse

from redis import Redis, WatchError
from redis.sentinel import Sentinel


def clients(urls, database=0):
    return [Redis.from_url(url, db=database, decode_responses=True) for url in urls]


def run_transactions(*urls):
    """Pipelines are transactions by default. Threads at both nodes increment a number that they watch."""
    first, second = clients(urls)
    pipeline = first.pipeline().set("{t}a", 1).incr("{t}a").rpush("{t}b", "x")
    assert pipeline.execute() == [True, 2, 1]

    def increment(pipeline):
        value = int(pipeline.get("{t}n") or 0)
        pipeline.multi()
        pipeline.set("{t}n", value + 1)

    def work(client):
        for _ in range(10):
            client.transaction(increment, "{t}n")

    threads = [threading.Thread(target=work, args=[client]) for client in (first, second, first, second)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert second.get("{t}n") == "40"


def refuse_changed_keys(*urls):
    first, second = clients(urls)
    with first.pipeline() as pipeline:
        pipeline.watch("{w}a")
        second.set("{w}a", "changed")
        pipeline.multi()
        pipeline.set("{w}a", "lost")
        try:
            pipeline.execute()
            raise AssertionError("the watched key had changed")
        except WatchError:
            pass
    assert first.get("{w}a") == "changed"


def wait_for_elements(*urls):
    first, second = clients(urls)
    popped = []
    thread = threading.Thread(target=lambda: popped.append(first.blpop(["{l}a", "{l}b"], timeout=10)))
    thread.start()
    second.rpush("{l}b", "x")
    thread.join()
    assert popped == [("{l}b", "x")], popped
    assert second.blpop("{l}a", timeout=0.1) is None


def get_messages(*urls):
    first, second = clients(urls)
    with first.pubsub() as subscriber:
        subscriber.subscribe("news")
        subscriber.psubscribe("n*")
        kinds = [subscriber.get_message(timeout=10)["type"] for _ in range(2)]
        assert kinds == ["subscribe", "psubscribe"], kinds
        assert second.publish("news", "hello") == 2
        messages = [subscriber.get_message(timeout=10) for _ in range(2)]
        assert [(message["type"], message["data"]) for message in messages] == [
            ("message", "hello"),
            ("pmessage", "hello"),
        ], messages


def use_databases(*urls):
    first, second = clients(urls, 3)
    first.set("key", "three")
    assert second.get("key") == "three"
    assert clients(urls)[0].get("key") is None


def hold_locks(*urls):
    """Its locks use a script."""
    first, second = clients(urls)
    lock = first.lock("{k}lock", timeout=10)
    assert lock.acquire()
    assert not second.lock("{k}lock", timeout=10).acquire(blocking=False)
    lock.release()
    assert second.lock("{k}lock", timeout=10).acquire(blocking=False)


def ask_sentinels(*urls):
    addresses = [(url.hostname, url.port) for url in map(urlparse, urls)]
    url = urlparse(urls[0])
    login = dict(parse_qsl(url.query), ssl=url.scheme == "rediss", username=url.username, password=url.password)
    sentinel = Sentinel(addresses, sentinel_kwargs=login, **login)
    # The master can be a node that wasn't listed.
    nodes = [sentinel.discover_master("mymaster"), *sentinel.discover_slaves("mymaster")]
    assert set(addresses) <= set(nodes), nodes
    sentinel.master_for("mymaster").set("{s}a", 1)
    assert sentinel.slave_for("mymaster").get("{s}a") == b"1"
