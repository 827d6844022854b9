"""Uses the Patroni in its pod. A write inserts a row, which needs the leader key, and stores its
name in Patroni's dynamic configuration, which Patroni writes to etcd and learns from its watch."""

import json
import time
from urllib.request import Request, urlopen

import psycopg2

from serving import serve

CONFIG = "http://127.0.0.1:8008/config"
connection = None


def cached():
    return [json.load(urlopen(CONFIG, timeout=10)).get("last_write")]


def write(name):
    global connection
    if connection is None or connection.closed:
        connection = psycopg2.connect(host="/tmp", user="postgres")
        connection.autocommit = True
    with connection.cursor() as cursor:
        cursor.execute("CREATE TABLE IF NOT EXISTS writes (name text); INSERT INTO writes VALUES (%s)", [name])
    urlopen(Request(CONFIG, json.dumps({"last_write": name}).encode(), method="PATCH"), timeout=10).close()
    # Patroni makes the next change conditional on the revision in its cache.
    deadline = time.monotonic() + 10
    while cached() != [name]:
        if time.monotonic() > deadline:
            raise TimeoutError("Patroni's watch has not delivered its own write")
        time.sleep(0.05)


serve(write, cached)
