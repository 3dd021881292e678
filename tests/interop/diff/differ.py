"""Sends a scenario's requests to one broker, and records the normalized responses by case."""
import re
import socket
import struct
import time

import messages
import raw
from normalize import Normalizer

NULL_ID = "0" * 32
# After these, the broker needs a moment to apply the controller's records.
WRITES = {"CreateTopics", "DeleteTopics", "CreatePartitions", "AlterConfigs", "IncrementalAlterConfigs", "CreateAcls",
          "DeleteAcls", "AlterClientQuotas", "AlterUserScramCredentials", "ElectLeaders", "AlterPartitionReassignments"}
# These change nothing, so they are repeated if the response differs from the recorded one.
READS = {name for name in messages.BY_NAME if name.startswith(("Describe", "List"))} | {
    "Metadata", "ApiVersions", "FindCoordinator", "OffsetFetch", "OffsetForLeaderEpoch", "ConsumerGroupDescribe",
    "ShareGroupDescribe", "StreamsGroupDescribe"}
RETRIABLE = {14, 15, 51}  # COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE, CONCURRENT_TRANSACTIONS


class TID(str):
    """In a request: the ID that this broker gave to the topic with this name."""


class Var(str):
    """In a request: the value that was saved under this name from an earlier response."""


class Conn(raw.Conn):
    """A plaintext connection from a chosen address."""

    def __init__(self, address, source):
        self.s = socket.create_connection(address, timeout=5, source_address=source and (source, 0))
        self.s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def exchange(self, data, timeout):
        self.raw(data)
        self.s.settimeout(timeout)
        return self.bytes(struct.unpack(">i", self.bytes(4))[0])


class Target:
    """One listener of a broker. It reconnects when needed."""
    source = None  # the address to connect from

    def __init__(self, bootstrap):
        host, _, port = bootstrap.rpartition(":")
        self.addr, self.conn, self.corr = (host, int(port)), None, 0
        self.ids, self.vars = {}, {}  # the values of TID and Var

    def drop(self):
        if self.conn:
            self.conn.close()
        self.conn = None

    def resolve(self, value):
        """Replaces each TID and Var, and each function with its result for this target."""
        if isinstance(value, TID):
            return self.ids.get(value, "0" * 31 + "9")
        if isinstance(value, Var):
            return self.vars[value]
        if isinstance(value, dict):
            return {k: self.resolve(v) for k, v in value.items()}
        if isinstance(value, (list, tuple)):
            return [self.resolve(v) for v in value]
        return value(self) if callable(value) else value

    def header(self, key, version, flexible):
        return messages.header(key, version, self.corr, "conf", flexible)

    def frame(self, api, version, body, mutate=None):
        self.corr += 1
        header = self.header(api.key, version, api.request.flexible(version))
        payload = header + api.request.encode(self.resolve(body), version)
        return mutate(payload, len(header)) if mutate else payload

    def exchange(self, key, version, payload, timeout=None, size=None):
        """Sends a header and body, with a false size if one is given. Returns the outcome, and the response or None."""
        self.conn = self.conn or Conn(self.addr, self.source)
        try:
            frame = self.conn.exchange(struct.pack(">i", len(payload) if size is None else size) + payload, timeout or 4)
        except (raw.Closed, OSError) as e:
            self.drop()
            return {"outcome": "silent" if isinstance(e, TimeoutError) else "closed"}, None
        return self.parse(key, version, frame)

    def parse(self, key, version, frame):
        api, data = messages.BY_KEY.get(key), frame[4:]
        if api is None or len(frame) < 4:
            return {"outcome": "ok", "raw": data.hex()}, None
        if struct.unpack_from(">i", frame)[0] != self.corr:
            self.drop()
            return {"outcome": "wrong correlation id"}, None
        if key == raw.API_VERSIONS:
            return parse_api_versions(api, version, data)
        if api.response.flexible(version):
            if data[:1] != b"\0":
                return {"outcome": "bad response header", "raw": data[:8].hex()}, None
            data = data[1:]
        return parse_body(api, version, data)


def parse_body(api, version, data):
    try:
        value, left = api.response.decode(data, version)
    except struct.error as e:
        return {"outcome": "undecodable", "why": str(e)}, None
    return {"outcome": "ok", **({"left": left} if left else {})}, value


def parse_api_versions(api, version, data):
    """A broker that does not support the version responds in version 0."""
    if version in api.versions:
        outcome, value = parse_body(api, version, data)
        if outcome == {"outcome": "ok"}:
            return outcome, value
    return parse_body(api, 0, data)


class Run:
    """What a scenario receives as r. It calls r.case(name), and then r.do(...) for each request of the case.

    token is part of every name that the run creates. expect has the other broker's results, if they are known.
    only is a regular expression that selects the cases.
    """

    def __init__(self, bootstrap, token, expect=None, only=None, seed=1):
        self.t, self.token, self.expect, self.only, self.seed = Target(bootstrap), token, expect or {}, only, seed
        self.results, self.messages = {}, {}  # by case: the normalized responses, and their error messages
        self.name, self.fuzzing = None, False

    def n(self, *parts):
        """A name that belongs to this run."""
        return "-".join([self.token, *map(str, parts)])

    def case(self, name):
        """Starts a case, and returns whether it is selected."""
        self.name = name
        self.results[name] = []
        return self.only is None or re.search(self.only, name) is not None

    def record(self, result):
        self.results[self.name].append(result)

    def is_unexpected(self, result):
        """True if the other broker's response at this point of the case had another body."""
        expected, at = self.expect.get(self.name, []), len(self.results[self.name])
        return at < len(expected) and expected[at].get("body") != result.get("body")

    def do(self, api, version, body=None, save=None, until=None, note=None, quiet=False, tries=None, settle=None,
           timeout=None, mutate=None):
        """Sends a request, records the response, and returns it. Returns None if there is none that can be decoded.

        save     {name: function of the response}, for later use as Var(name)
        until    repeats the request for up to six seconds, until this function of the response returns true
        note     a label that is recorded with the response
        quiet    records nothing
        tries    1 prevents the repeats after a retriable error or an unexpected response
        settle   whether to pause afterwards; by default, only after WRITES
        mutate   a function of the request's bytes and the size of its header that returns the bytes to send
        """
        definition, body = messages.BY_NAME[api], body or {}
        deadline, attempts, may_repeat = time.time() + 6, 0, not quiet and tries != 1
        while True:
            attempts += 1
            payload = self.t.frame(definition, version, body, mutate)
            result, response = self.t.exchange(definition.key, version, payload, timeout)
            retriable = may_repeat and attempts < 40 and RETRIABLE & set(errors(response))
            if time.time() <= deadline and (retriable or until and (response is None or not until(response))):
                time.sleep(0.1)
                continue
            normalizer = Normalizer(self, api, body)
            if response is not None and not quiet:
                result["body"] = normalizer.value("", response)
            if not (may_repeat and api in READS and attempts < 5 and self.is_unexpected(result)):
                break
            time.sleep(0.2)
        if not quiet:
            self.record({**result, "note": note} if note else result)
            if normalizer.messages:
                self.messages.setdefault(self.name, []).extend(normalizer.messages)
        if response is not None:
            self.save(response, save or {})
            if api in WRITES if settle is None else settle:
                time.sleep(0.12)
        return response

    def save(self, response, pickers):
        for name, pick in pickers.items():
            try:
                self.t.vars[name] = pick(response)
            except (KeyError, IndexError, TypeError):
                pass  # an error response lacks the value

    def learn(self, *names):
        """Waits until the topics' leaders serve requests, and stores the topics' IDs. Returns whether they exist."""
        request = {"Topics": [{"Name": name, "TopicId": NULL_ID} for name in dict.fromkeys(self.t.resolve(names))],
                   "AllowAutoTopicCreation": False}
        for _ in range(60):
            response = self.do("Metadata", 12, request, quiet=True)
            if response and not any(errors(response)) and all(topic["Partitions"] for topic in response["Topics"]):
                break
            time.sleep(0.1)
        else:
            return False
        for topic in response["Topics"]:
            self.t.ids[topic["Name"]] = topic["TopicId"]
            partitions = [{"PartitionIndex": p["PartitionIndex"], "Timestamp": -1} for p in topic["Partitions"]]
            self.do("ListOffsets", 7, {"ReplicaId": -1, "Topics": [{"Name": topic["Name"], "Partitions": partitions}]},
                    quiet=True, until=lambda x: not any(errors(x)))
        return True

    def topic(self, name, partitions=1, **configs):
        """Creates a topic, waits for it, and returns its name. An underscore in a config's name stands for a dot."""
        configs.setdefault("retention.ms", "-1")
        topic = {"Name": name, "NumPartitions": partitions, "ReplicationFactor": 1,
                 "Configs": [{"Name": k.replace("_", "."), "Value": v} for k, v in configs.items()]}
        self.do("CreateTopics", 7, {"Topics": [topic], "TimeoutMs": 5000}, quiet=True)
        if not self.learn(name):
            self.record({"outcome": "setup: topic never ready"})
        return name


def errors(value):
    """Yields every ErrorCode in a response, including 0."""
    if isinstance(value, dict):
        for field, inner in value.items():
            yield from [inner] if field == "ErrorCode" else errors(inner)
    elif isinstance(value, list):
        for item in value:
            yield from errors(item)


def differences(a, b, path=""):
    """A list of (path, value in a, value in b) for the places where two results differ."""
    if isinstance(a, dict) and isinstance(b, dict):
        return [d for k in {**a, **b} for d in differences(a.get(k, "(absent)"), b.get(k, "(absent)"), f"{path}.{k}")]
    if isinstance(a, list) and isinstance(b, list) and len(a) == len(b):
        return [d for i, (x, y) in enumerate(zip(a, b)) for d in differences(x, y, f"{path}[{i}]")]
    return [] if a == b else [(path, a, b)]
