"""Celery, which finds its broker and its result backend through sentinels. Its keys have no hash tags."""
import os
import subprocess
import sys

from celery import Celery, chain, chord

from waiting import LIMIT

URL = ";".join(f"sentinel://{node}" for node in os.environ["SENTINELS"].split(","))
OPTIONS = {"master_name": "mymaster", "sentinel_kwargs": {"retry": None, "socket_timeout": LIMIT}}

app = Celery("celery_scenario", broker=URL, backend=URL)
app.set_default()
app.conf.update(
    broker_transport_options={**OPTIONS, "socket_timeout": LIMIT},
    result_backend_transport_options=OPTIONS,
    # No limit: with one, workers wait for up to a second between tasks.
    worker_prefetch_multiplier=0,
)


@app.task
def add(a, b):
    return a + b


@app.task
def total(numbers):
    return sum(numbers)


@app.task(bind=True)
def fail_twice(self):
    if self.request.retries < 2:
        raise self.retry(countdown=0.1)
    return self.request.retries


class CeleryScenario:
    def __init__(self):
        self.worker = None
        self.task_ids = []

    def check(self):
        command = [sys.executable, "-B", "-m", "celery", "-A", "celery_scenario", "--quiet", "worker"]
        options = ["--pool", "solo", "--without-mingle", "-n", "worker@localhost"]
        self.worker = subprocess.Popen(command + options, stdin=subprocess.DEVNULL, stdout=sys.stderr)
        assert chord((add.s(i, i) for i in range(10)), total.s()).delay().get(timeout=LIMIT) == 90
        assert chain(add.s(1, 1), add.s(2), add.s(3)).delay().get(timeout=LIMIT) == 7
        assert fail_twice.delay().get(timeout=LIMIT) == 2
        assert app.control.ping(timeout=LIMIT, limit=1) == [{"worker@localhost": {"ok": "pong"}}]

    def write(self, number):
        """Waits for the result: Celery loses a task if the reply to its BRPOP is lost."""
        task = add.delay(int(number), 0)
        task.get(timeout=LIMIT)
        self.task_ids.append(task.id)

    def read(self):
        return [app.backend.get_task_meta(task_id, cache=False)["result"] for task_id in self.task_ids]

    def stop(self):
        if self.worker is not None:
            self.worker.kill()
