"""What the mirror suites share."""
import contextlib

from sites import Site
from waiting import until

SHARES = ["share.coordinator.state.topic.replication.factor=1", "share.coordinator.state.topic.min.isr=1",
          "share.coordinator.state.topic.num.partitions=1"]


@contextlib.contextmanager
def running_site(check, folder, name, number, settings):
    """A cluster of one node, with a connection as its attribute c. It must stop cleanly."""
    site = Site(folder, name, number, 1, settings)
    site.c = site[1].conn(90)
    yield site
    check.equal(f"{name} stops cleanly", site.term(), [0])


def becomes(check, what, get, wanted):
    check.equal(what, wanted if until(lambda: get() == wanted, 30) else get(), wanted)


def succeeds(got):
    assert got.status == 0, got
