"""Removes from a response what differs between two correct brokers: IDs, addresses, times, order and wording."""
import json
import re
import time

from batches import describe_batches

LISTINGS = {"Metadata", "DescribeTopicPartitions", "ListGroups", "ListTransactions", "DescribeAcls", "DeleteAcls",
            "DescribeClientQuotas", "DescribeLogDirs", "ListPartitionReassignments", "ListConfigResources",
            "DescribeUserScramCredentials", "DescribeDelegationToken", "ElectLeaders"}
NAME_FIELDS = ("Name", "GroupId", "TransactionalId", "ResourceName", "User")
PLACEHOLDERS = {"Host": "<host>", "ClientHost": "<host>", "ClusterId": "<cluster>", "LogDir": "<dir>"}
DAY_MS = 86400000


class Normalizer:
    """Normalizes the response to one request of a differ.Run, and collects its error messages in self.messages."""

    def __init__(self, run, api, request):
        self.api, self.token, self.fuzzing = api, run.token, run.fuzzing
        self.request_text = repr(request)
        self.topic_names = {topic_id: name for name, topic_id in run.t.ids.items()}
        self.messages = []

    def requested(self, name):
        return repr(name)[1:-1] in self.request_text

    def is_compared(self, item):
        """A listing is compared only for names that belong to this run or occur in the request."""
        if self.api not in LISTINGS or not isinstance(item, dict):
            return True
        if str(item.get("GroupId", "")).startswith(self.token + "-j"):  # the members of these groups time out
            return False
        names = [item[k] for k in NAME_FIELDS if isinstance(item.get(k), str)]
        if not all(self.token in name or self.requested(name) for name in names):
            return False
        entities = [entity.get("EntityName") for entity in item.get("Entity", [])]
        if self.fuzzing:  # whatever was not requested by name is left over from earlier random requests
            names += [item[k] for k in ("Topic", "TopicName") if isinstance(item.get(k), str)]
            if not all(map(self.requested, names)) or "Entity" in item and not any(map(self.requested, entities)):
                return False
        if self.api == "DescribeClientQuotas" and "Entity" in item:
            return any(self.token in (name or "") for name in entities)
        return True

    def value(self, field, value):
        if isinstance(value, dict):
            return {k: self.value(k, v) for k, v in value.items()}
        if field == "_tags":
            return [[tag, data.hex()] for tag, data in value]
        if isinstance(value, list):
            items = [self.value(field, item) for item in value if self.is_compared(item)]
            if items and isinstance(items[0], dict):
                items.sort(key=lambda item: json.dumps(item, sort_keys=True))
            return items
        if isinstance(value, bytes):
            if field == "Records":
                return [{**b, "_pid": "<pid>" if b.get("_pid", -1) >= 0 else -1} for b in describe_batches(value)]
            return value.replace(self.token.encode(), b"<run>").hex()
        if isinstance(value, str):
            return self.string(field, value)
        return self.integer(field, value) if type(value) is int else value

    def integer(self, field, n):
        if field == "ThrottleTimeMs":
            return 0
        if field == "Port" and n > 0:
            return "<port>"
        if field == "ProducerId" and n >= 0:
            return "<pid>"
        if field in ("BrokerEpoch", "FinalizedFeaturesEpoch", "TotalBytes", "UsableBytes", "PartitionSize") and n >= 0:
            return "<n>"
        if field == "SubscriptionId":
            return "<n>"
        if field == "SessionId" and n:
            return "<session>"
        if -DAY_MS < n - time.time() * 1000 < 30 * DAY_MS:
            return "<now>"
        if self.api == "DescribeQuorum" and field in ("LogEndOffset", "HighWatermark", "LeaderEpoch", "ReplicaEpoch"):
            return "<n>"
        return n

    def string(self, field, text):
        if field == "ErrorMessage" and text.endswith("Check the producer's client library."):
            return None  # Kafka gives no reason for a malformed batch
        if field in ("ErrorMessage", "BatchIndexErrorMessage"):
            self.messages.append(text.replace(self.token, "<run>"))
            return "<msg>"
        if field in PLACEHOLDERS:
            return text and PLACEHOLDERS[field]
        if text in self.topic_names:
            return "id:" + self.topic_names[text].replace(self.token, "<run>")
        if re.fullmatch("[0-9a-f]{32}", text):
            return text if len(set(text)) <= 2 else "<uuid>"  # the scenarios' constants have two distinct digits at most
        if field == "MemberId" and re.fullmatch(r"[A-Za-z0-9_-]{22}(\.\d+)?", text):  # rookery adds an epoch to a classic member's
            return "<uuid22>"
        return re.sub("[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", "<uuid>", text).replace(self.token, "<run>")
