"""avro_peer.py URL: converts lines with Confluent's Python client.

A JSON object with a subject, a schema, its references and a value gives Avro in hexadecimal. Such a line gives its value as JSON."""
import json
import sys

from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.serialization import SerializationContext

client = SchemaRegistryClient({"url": sys.argv[1]})
deserialize = AvroDeserializer(client)
for line in sys.stdin:
    if line.startswith("{"):
        job = json.loads(line, object_hook=lambda o: bytes.fromhex(o["hex"]) if "hex" in o else o)
        schema = Schema(json.dumps(job["schema"]), "AVRO", [SchemaReference(*r) for r in job.get("references", [])])
        print(AvroSerializer(client, schema)(job["value"], SerializationContext(job["subject"], "value")).hex())
    else:
        print(json.dumps(deserialize(bytes.fromhex(line), SerializationContext("any", "value")), default=str))
