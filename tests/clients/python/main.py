"""The Python side of application.ts."""
import json
import os
import sys
import threading
import traceback

from celery_scenario import CeleryScenario
from redis_scenario import ClusterScenario, SentinelScenario

scenarios = {"redis-py sentinel": SentinelScenario(), "redis-py cluster": ClusterScenario(), "Celery": CeleryScenario()}
output = threading.Lock()


def answer(number, name, method):
    try:
        result = getattr(scenarios[name], method)(*([number] if method == "write" else []))
        line = f"done {number} {result}"
    except Exception:
        line = f"failed {number} {json.dumps(traceback.format_exc())}"
    with output:
        print(line, flush=True)


for request in sys.stdin:
    threading.Thread(target=answer, args=request.strip().split(",")).start()
scenarios["Celery"].stop()
os._exit(0)
