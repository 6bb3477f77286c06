"""A pytest plugin that makes redis-py's tests configure all nodes behind one address. one-address.md has the rules."""

import redis
import redis.asyncio

ON_EACH_NODE = {"CONFIG SET", "CONFIG RESETSTAT", "ACL SETUSER", "ACL DELUSER"}
SEND = redis.connection.AbstractConnection.send_command
SEND_ASYNC = redis.asyncio.connection.AbstractConnection.send_command


def widen(name):
    return f"CLUSTER EACH {name}" if name in ON_EACH_NODE else name


def send(connection, name, *args, **options):
    SEND(connection, widen(name), *args, **options)


async def send_async(connection, name, *args, **options):
    await SEND_ASYNC(connection, widen(name), *args, **options)


redis.connection.AbstractConnection.send_command = send
redis.asyncio.connection.AbstractConnection.send_command = send_async
