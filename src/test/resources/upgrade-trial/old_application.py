"""Like OldApplication.java, with the Python client of the previous release. Its watch must also have each increment once."""

import itertools
import os
import select
import sys

import aitta
from aitta import ops

COUNTER = "count-of-python"

with aitta.Client(os.environ["AITTA_ENDPOINTS"], token=os.environ["TOKEN"]) as client:
    table = client.table(os.environ["TABLE"])
    with table.lock(os.environ["LOCK"], lease=30) as lease:
        print("token", lease.token, flush=True)
        count = first = table.increment(COUNTER, 1)
        with table.watch(key=COUNTER) as watch:
            # A watch begins at the position of a replica, which may lag.
            changes = itertools.dropwhile(lambda change: int(change.value) <= first, watch)
            while not select.select([sys.stdin], [], [], 0.5)[0]:
                count += 1
                assert table.increment(COUNTER, 1) == count, "an increment must count once"
                # The keys lie in all partitions.
                fenced = table.transaction(when=[lease.if_held], then=[ops.set(f"python-{count % 64}", str(count))])
                assert fenced.succeeded and lease.held, "the lock must be held"
                change = next(changes)
                assert int(change.value) == count, f"the watch has {change} in place of {count}"
                print("pass", count, flush=True)
