"""protected.py FOLDER: aiokafka as ../security/test_security_clients.py commands it: see there."""
import asyncio
import logging
import ssl
import sys

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition

folder, PATIENCE = sys.argv[1], 20
settings, producers, heard = {}, {}, []


class Ear(logging.Handler):
    """It says in its log alone why a connection failed."""
    def emit(self, record):
        heard.append(record.getMessage())


def context(w):
    c = ssl.create_default_context(cafile=f"{folder}/{w['ca']}.pem")
    if "key" in w:
        c.load_cert_chain(f"{folder}/{w['key']}.crt", f"{folder}/{w['key']}.key")
    return c


async def opens(name, *args):
    w = dict(a.split("=", 1) for a in args)
    settings[name] = {"bootstrap_servers": w["at"], "security_protocol": w["protocol"], "ssl_context": context(w), "request_timeout_ms": PATIENCE * 500}
    if "mechanism" in w:
        settings[name] |= {"sasl_mechanism": w["mechanism"], "sasl_plain_username": w["user"], "sasl_plain_password": w["password"]}


async def started(client):
    try:
        await client.start()
    except BaseException:
        await client.stop()
        raise
    return client


async def put(name, topic, value):
    if name not in producers:
        producers[name] = await started(AIOKafkaProducer(**settings[name], enable_idempotence=True))
    return (await producers[name].send_and_wait(topic, value.encode(), partition=0)).offset


async def get(name, topic, offset):
    c = await started(AIOKafkaConsumer(**settings[name], enable_auto_commit=False, group_id=None))
    try:
        at = TopicPartition(topic, 0)
        c.assign([at])
        c.seek(at, int(offset))
        return (await c.getone()).value.decode()
    finally:
        await c.stop()


async def group(name, group_id, topic):
    c = await started(AIOKafkaConsumer(topic, **settings[name], enable_auto_commit=False, group_id=group_id, auto_offset_reset="earliest"))
    try:
        value = (await c.getone()).value.decode()
        await c.commit()
        return value
    finally:
        await c.stop()


async def close(name):
    if name in producers:
        await producers.pop(name).stop()


async def main():
    does = {"open": opens, "put": put, "get": get, "group": group, "close": close}
    loop = asyncio.get_running_loop()
    while line := await loop.run_in_executor(None, sys.stdin.readline):
        what, *args = line.rstrip("\n").split("\t")
        heard.clear()
        try:
            said = f"ok {await asyncio.wait_for(does[what](*args), PATIENCE) or ''}"
        except Exception as e:  # whatever it throws is what its user gets
            said = f"no {type(e).__name__}: {e}; " + "; ".join(heard[:3])
        print(" ".join(said.split()), flush=True)


logging.getLogger("aiokafka").addHandler(Ear(logging.ERROR))
logging.getLogger("aiokafka").propagate = False
asyncio.run(main())
