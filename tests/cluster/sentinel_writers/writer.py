"""redis-py. Arguments and output: ../library_writers.py."""
import itertools
import sys
import time

import redis

library, name, host, *ports = sys.argv[1:]
client = redis.Sentinel([(host, int(port)) for port in ports]).master_for(name)
for number in itertools.count():
    try:
        client.rpush(library, number)
        print("ok", number, time.time(), flush=True)
    except redis.RedisError as error:
        print("error", number, time.time(), repr(error), flush=True)
    time.sleep(0.01)
