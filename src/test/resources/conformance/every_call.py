"""Sends each call and each request field that the Python client has. The argument is the endpoint."""

import sys

import aitta
from aitta import Condition, ops

with aitta.Client(sys.argv[1]) as client:
    client.create_table("python", partitions=1, replicas=1, options=aitta.TableOptions(ordered_index=True), single_partition=True)
    client.list_tables()
    client.drop_table("python")
    client.cluster_time()

    table = client.table()
    with table.watch(prefix="k") as watch:
        version = table.set("k", "1", ttl=600, only_if=Condition(exists=False), return_previous=True).version
    with table.watch(key="k", token=watch.token):
        table.pop("k", only_if=Condition(version=version))
    table.set_fields("hash", {"name": "value"}, ttl=600)
    table.append("k", "1")
    table.increment("k")
    table.expire("k", 600)
    table.persist("k")
    table.multi_set({"a{t}1": "1", "a{t}2": "2"}, ttl=600)
    writes = [ops.set("k", "1", ttl=600), ops.append("k", "0"), ops.increment("k"), ops.expire("k", 600), ops.persist("k")]
    table.transaction(when=[ops.exists("k"), ops.has_value("k", "2")], then=[*writes, ops.delete("k")], otherwise=[ops.get("k")])

    keys = {"prefix": "a", "tag": "t", "start": "a", "end": "b"}
    for reader in client.table(consistency="session"), client.table(consistency="eventual", max_staleness=60):
        reader.get("k")
        reader.exists("k")
        reader.time_to_live("k")
        reader.multi_get(["k"])
        reader.execute("GET", "k")
        reader.count(**keys)
        list(reader.scan(**keys, ordered=True, keys_only=True, relaxed=True, page_size=1))

    with table.snapshot(lifetime=600, tag="t") as snapshot, table.watch(list=True):
        snapshot.count(**keys, exact=True)
    table.transact(lambda tx: list(tx.scan(**keys, reverse=True, limit=1)))
    ranges = [ops.scan(**keys, reverse=True, keys_only=True, limit=1), ops.count(**keys), ops.delete_range(**keys)]
    table.transaction(when=[ops.empty(**keys)], then=ranges)

    with table.take_over_lease(table.grant_lease(600, beside="leased", holder="python")) as attached:
        table.set("leased", "", lease=attached)
        table.multi_set({"leased": ""}, lease=attached)
        table.transaction(then=[ops.set("leased", "", lease=attached), ops.set("leased", "", keep_lease=True)])
        table.set("leased", "", keep_lease=True)
    # A lease that is held after its duration has been kept alive. On a slow machine, it can be lost before that.
    is_lost = True
    while is_lost:
        with table.lease(1) as attached:
            is_lost = attached.lost.wait(1)

    election = table.election("election")
    with election.campaign("python", lease=5, wait=60) as lease:
        election.leader()
        table.delete("election")
        lease.lost.wait()  # The next renewal finds that out.

    table.multi_delete(["k"])
    table.delete_range(**keys)
    table.flush()
