"""A file system's directories on a sharded table, with an index by owner. Usage: python filesystem.py [ENDPOINTS]

entry/{DIRECTORY}/NAME  ->  "ID OWNER"         the hash tag keeps a directory's entries in one partition, in order
owner/{OWNER}/ID        ->  the entry's key

Each change is one transaction. A rename writes three keys, however large its subtree is.
"""

import errno
import os
import sys
import uuid
from collections.abc import Iterator

import aitta

ROOT = "root"


def fail(code: int, path: str) -> OSError:
    return OSError(code, os.strerror(code), path)


def entries_of(directory: str) -> str:
    return f"entry/{{{directory}}}/"


def index_of(owner: str) -> str:
    return f"owner/{{{owner}}}/"


def read(reader: aitta.TransactionContext | aitta.Snapshot, key: str, path: str) -> tuple[str, str]:
    """The id and the owner of an entry."""
    if not (found := reader.get(key)):
        raise fail(errno.ENOENT, path)
    directory, _, owner = found.value.decode().partition(" ")
    return directory, owner


def resolve(reader: aitta.TransactionContext | aitta.Snapshot, path: str) -> list[str]:
    """The ids from the root down to the directory. A transaction that has read them commits only if none has moved."""
    ids = [ROOT]
    for name in filter(None, path.split("/")):
        ids.append(read(reader, entries_of(ids[-1]) + name, path)[0])
    return ids


def locate(tx: aitta.TransactionContext, path: str) -> tuple[str, list[str]]:
    """The key of a path's entry, which need not exist, and the ids of its ancestors."""
    parent, _, name = path.rpartition("/")
    if not name:
        raise fail(errno.EINVAL, path)
    ancestors = resolve(tx, parent)
    return entries_of(ancestors[-1]) + name, ancestors


def link(tx: aitta.TransactionContext, path: str, directory: str, owner: str) -> None:
    key, ancestors = locate(tx, path)
    if directory in ancestors:
        raise fail(errno.EINVAL, path)
    if tx.get(key):
        raise fail(errno.EEXIST, path)
    tx.set(key, f"{directory} {owner}")
    tx.set(index_of(owner) + directory, key)


def create(table: aitta.Table, path: str, owner: str) -> None:
    table.transact(lambda tx: link(tx, path, uuid.uuid4().hex, owner))


def rename(table: aitta.Table, source: str, target: str) -> None:
    def move(tx: aitta.TransactionContext) -> None:
        key, _ = locate(tx, source)
        link(tx, target, *read(tx, key, source))
        tx.delete(key)

    table.transact(move)


def remove(table: aitta.Table, path: str) -> None:
    def remove_if_empty(tx: aitta.TransactionContext) -> None:
        key, _ = locate(tx, path)
        directory, owner = read(tx, key, path)
        # The empty range is a condition, so a concurrent `create` in this directory causes a conflict.
        if list(tx.scan(prefix=entries_of(directory), limit=1)):
            raise fail(errno.ENOTEMPTY, path)
        tx.delete(key)
        tx.delete(index_of(owner) + directory)

    table.transact(remove_if_empty)


def listing(snapshot: aitta.Snapshot, path: str, reverse: bool = False) -> Iterator[str]:
    prefix = entries_of(resolve(snapshot, path)[-1])
    return (entry.key.decode().removeprefix(prefix) for entry in snapshot.scan(prefix=prefix, ordered=True, reverse=reverse))


def owned_by(snapshot: aitta.Snapshot, owner: str) -> list[str]:
    """The names of the owner's directories."""
    return sorted(entry.value.decode().rpartition("/")[2] for entry in snapshot.scan(prefix=index_of(owner)))


if __name__ == "__main__":
    with aitta.Client(*sys.argv[1:2]) as client:
        files = client.create_table("files", partitions=4)
        try:
            for new, user in ("/home", "root"), ("/home/ann", "ann"), ("/home/bob", "bob"), ("/home/bob/notes", "ann"):
                create(files, new, user)
            with files.snapshot() as before:
                rename(files, "/home/bob/notes", "/home/notes")
                remove(files, "/home/bob")
                with files.snapshot() as after:
                    print(*listing(before, "/home"), "|", *listing(after, "/home", reverse=True), "|", *owned_by(after, "ann"))
        finally:
            client.drop_table("files")
