"""The client's logic, written for asyncio in aitta/_aio. The build derives the blocking client, aitta/_sync, from it.

It removes the keywords of asyncio, and replaces _aio_runtime by _sync_runtime. So use asyncio only through that module.
"""
