"""The fixture of the web console's cases."""
import pytest

from browser import Browser
from cluster import sh


@pytest.fixture
def console(namespace, scratch):
    """Starts the browser page_lib.b, and adds the address AWAY to the private network."""
    from page_lib import AWAY, b  # it imports confluent_kafka, which is not available yet when pytest loads this file
    sh("ip", "addr", "add", AWAY + "/32", "dev", "lo")
    b.target = Browser(scratch)
    yield
    b.close()
