"""redis-py. Arguments and output: ../test_watch_libraries.py."""
import os
import sys

import redis

host, port, key = sys.argv[1:]
client = redis.RedisCluster(host, int(port))
print("version", redis.__version__, flush=True)
while not os.path.exists("stop"):
    try:
        with client.pipeline(transaction=True) as transaction:
            transaction.watch(key)
            value = int(transaction.get(key))
            transaction.multi()
            transaction.set(key, value + 1)
            transaction.execute()
        print("ok", flush=True)
    except redis.WatchError:
        print("failed", flush=True)
    except redis.RedisError as error:
        print("error", repr(error), flush=True)
