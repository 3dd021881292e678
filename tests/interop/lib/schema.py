"""schema.py: a client for any request. Requests and responses are dicts, as schema_codec.py describes."""
from raw import Conn
from schema_codec import decode, encode, load
from schema_codec import SCHEMAS, definitions, is_flexible, put_struct, take_struct, unsigned_varint, within  # noqa: F401 (for tests)


def errors(response):
    """The set of all error codes in a response, without 0. A created topic whose configs are withheld is no error."""
    if isinstance(response, list):
        return set().union(*map(errors, response))
    if not isinstance(response, dict):
        return set()
    return set().union(*({v} - {0} if k.endswith("error_code") else errors(v)
                         for k, v in response.items() if k != "topic_config_error_code"))


def supported(api, version, /, **request):
    """The request without the fields that this version lacks."""
    def keep(fields, value):
        if isinstance(value, list):
            return [keep(fields, item) for item in value]
        return {f.name: keep(f.fields, value[f.name]) for f in fields if f.name in value} if isinstance(value, dict) else value
    return keep(load(api, version)[2], request)


def ask(conn, api, version, /, **request):
    """Sends a request on any Conn, and returns the response."""
    return decode(api, version, conn.call(*encode(api, version, **request)))


class Client(Conn):
    client_id = "schema"

    def ask(self, api, version, /, **request):
        self.send(*encode(api, version, **request), self.client_id)
        return decode(api, version, self.answer()[1])
