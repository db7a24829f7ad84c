"""Changes the tree of examples/filesystem from several clients, and checks snapshots of it, until the standard input ends.

The arguments are the endpoints and the table. It prints a line for each valid snapshot that differs from the one before it.
"""

import errno
import os
import random
import sys
import threading
import traceback
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import aitta
import filesystem as fs

# Few names and short paths, so that the clients conflict, and renames meet each other's subtrees.
NAMES, DEPTH, OWNERS, CLIENTS = "abc", 3, ("ann", "bob", "eve"), 3
EXPECTED = {errno.ENOENT, errno.EEXIST, errno.ENOTEMPTY, errno.EINVAL}
stopped, changes_have_ended = threading.Event(), threading.Event()


def connect():
    return aitta.Client(sys.argv[1], timeout=120)


def change(seed):
    """Returns how often each change has succeeded."""
    choices, done = random.Random(seed), Counter()

    def path():
        return "".join("/" + choices.choice(NAMES) for _ in range(choices.randint(1, DEPTH)))

    with connect() as client:
        table = client.table(sys.argv[2])
        while not stopped.wait(0.05):
            operation, argument = choices.choice([(fs.create, [choices.choice(OWNERS)]), (fs.rename, [path()]), (fs.remove, [])])
            try:
                operation(table, path(), *argument)
                done[operation] += 1
            except OSError as error:
                if error.errno not in EXPECTED:
                    raise
    return done


def check(snapshot):
    """Returns the entries. Each is reached from the root exactly once, and the index has exactly these."""
    entries = {entry.key.decode(): entry.value.decode().split() for entry in snapshot.scan(prefix="entry/", page_size=8)}
    index = {entry.key.decode(): entry.value.decode() for entry in snapshot.scan(prefix="owner/", reverse=True, page_size=8)}
    assert index == {fs.index_of(owner) + directory: key for key, (directory, owner) in entries.items()}, (index, entries)
    assert len({directory for directory, _ in entries.values()}) == len(entries), entries
    reached = [fs.ROOT]
    for parent in reached:
        reached += [directory for key, (directory, _) in entries.items() if key.startswith(fs.entries_of(parent))]
    assert len(reached) == len(entries) + 1, f"an orphan or a cycle: {entries}"
    names = sorted(key.rpartition("/")[2] for key in entries if key.startswith(fs.entries_of(fs.ROOT)))
    assert (list(fs.listing(snapshot, "/")), list(fs.listing(snapshot, "/", reverse=True))) == (names, names[::-1]), entries
    assert snapshot.count(exact=True).keys == 2 * len(entries), entries
    return entries


def check_snapshots():
    """Returns the number of entries at the end."""
    last = {}
    with connect() as client:
        while True:
            is_last = changes_have_ended.wait(0.2)
            with client.table(sys.argv[2]).snapshot() as snapshot:
                entries = check(snapshot)
            if entries != last:
                print("valid", len(last := entries), flush=True)
            if is_last:
                return len(entries)


def exit_on_error(future):
    if error := future.exception():
        traceback.print_exception(error)
        os._exit(1)


with ThreadPoolExecutor(CLIENTS + 1) as threads:
    checker, changers = threads.submit(check_snapshots), [threads.submit(change, seed) for seed in range(CLIENTS)]
    for task in checker, *changers:
        task.add_done_callback(exit_on_error)
    sys.stdin.read()
    stopped.set()
    total = sum((changer.result() for changer in changers), Counter())
    changes_have_ended.set()
    assert checker.result() == total[fs.create] - total[fs.remove], "a change was lost, or applied twice"
    print(total[fs.create], "created,", total[fs.rename], "renamed,", total[fs.remove], "removed")
