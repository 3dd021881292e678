"""harness.py: the pytest plug-in. It runs each case in a process of its own, and prints and counts the results.

The case appends its checks and pytest's reports to a file, so the checks of a case that hangs or crashes still count.
"""
import collections
import functools
import importlib.machinery
import inspect
import os
import pickle
import re
import shutil
import signal
import socketserver
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, BinaryIO

import pytest
from _pytest.runner import runtestprotocol

import current
import isolation
from command import Result
from node import Report
from waiting import until

LIB = Path(__file__).resolve().parent
CHECK, SCRATCH = pytest.StashKey["Checks"](), pytest.StashKey[str]()
totals: collections.Counter[str] = collections.Counter()


class Checks(Report):
    """Named checks. A failed check fails its case, but the case continues. It can be passed wherever a Report is expected."""

    def __init__(self, name: str, events: BinaryIO) -> None:
        super().__init__(name)
        self.events = events

    __call__ = Report.check

    def equal(self, what: str, got: Any, wanted: Any) -> bool:
        return self(what, got == wanted, "" if got == wanted else f"{got!r:.4000}, not {wanted!r:.4000}")

    def eventually(self, what: str, probe: Callable[[], Any], wanted: Any, seconds: float = 120) -> bool:
        """Polls until probe returns the wanted value."""
        return self.equal(what, wanted if until(lambda: probe() == wanted, seconds, pause=0.2) else probe(), wanted)

    def matches(self, what: str, text: str, pattern: str) -> bool:
        """Searches for a regular expression, in which ^ and $ match at each line."""
        good = bool(re.search(pattern, text, re.M))
        return self(what, good, "" if good else f"no {pattern!r} in {text[-1500:]!r}")

    def says(self, what: str, got: Result, status: int, *texts: str) -> bool:
        """Checks a command's exit status, and that its output contains the texts."""
        good = got.has(status, *texts)
        return self(what, good, "" if good else str(got))

    def ok(self, what: str) -> None:
        self.events.write(pickle.dumps("passed"))
        super().ok(what)

    def no(self, what: str) -> None:
        self.events.write(pickle.dumps("failed"))
        super().no(what)

    def skip(self, what: str, why: str) -> None:
        self.events.write(pickle.dumps("skipped"))
        super().skip(what, why)


class PinnedClient:
    """An import hook: if confluent_kafka is not installed, it comes from the virtual environment of ../fetch-clients."""

    @staticmethod
    def find_spec(name: str, *_: Any) -> importlib.machinery.ModuleSpec | None:
        if name != "confluent_kafka":
            return None
        same_python = {**os.environ, "PATH": os.path.dirname(sys.executable) + os.pathsep + os.environ["PATH"]}
        folder = subprocess.check_output([LIB.parent / "fetch-clients", "python"], text=True, env=same_python).strip()
        sys.path.append(folder)
        os.environ["PYTHONPATH"] += os.pathsep + folder
        return importlib.machinery.PathFinder.find_spec(name, [folder])


def suite_of(nodeid: str) -> str:
    return Path(nodeid.partition("::")[0]).stem.removeprefix("test_").replace("_", "-")


def announce(outcome: str, nodeid: str, why: str) -> None:
    """Prints and counts a failure or a skip that is not a named check."""
    totals[outcome] += 1
    report = Report(suite_of(nodeid))
    if outcome == "failed":
        report.no(f"{nodeid}: {why}")
    else:
        report.skip(nodeid, why)


def reason(report: pytest.TestReport | pytest.CollectReport) -> str:
    if isinstance(report.longrepr, tuple):
        return report.longrepr[2].removeprefix("Skipped: ")
    crash = getattr(report.longrepr, "reprcrash", None)
    return crash.message.partition("\n")[0] if crash else "see above"


def read_events(file: BinaryIO) -> Iterator[Any]:
    file.seek(0)
    while True:
        try:
            yield pickle.load(file)
        except (EOFError, pickle.UnpicklingError):
            return


def conclude(item: pytest.Item, events: list[Any], problem: str | None) -> bool:
    """Counts the results of a case and passes its reports to pytest. Returns whether it failed."""
    checks = collections.Counter(e for e in events if isinstance(e, str))
    reports = [item.ihook.pytest_report_from_serializable(config=item.config, data=e) for e in events if isinstance(e, dict)]
    totals.update(checks)
    for report in reports:
        if report.failed:
            print(report.longreprtext)
            problem = problem or reason(report)
    skipped = next((r for r in reports if r.skipped), None)
    if problem:
        announce("failed", item.nodeid, problem)
    elif skipped:
        announce("skipped", item.nodeid, reason(skipped))
    elif not checks:
        totals["passed"] += 1
        Report(suite_of(item.nodeid)).ok(item.name)
    failed = bool(problem or checks["failed"])
    if failed and not any(r.failed for r in reports):
        reports = [pytest.TestReport(item.nodeid, item.location, {}, "failed", problem or "a named check failed", "call")]
    for report in reports:
        item.ihook.pytest_runtest_logreport(report=report)
    return failed


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--long", action="store_true", help="also run the cases that are marked long")
    parser.addoption("--set", action="append", default=[], metavar="NAME=VALUE", help="replace a default argument of the cases")
    parser.addini("time_limit", "seconds after which a case counts as hung", default="500")


def reraise(*_: Any) -> None:
    raise


def pytest_sessionstart() -> None:
    socketserver.BaseServer.handle_error = reraise  # a mock server's exception then ends its thread, which fails the case
    sys.stdout.reconfigure(line_buffering=True)
    sys.meta_path.append(PinnedClient)
    os.environ["PYTHONPATH"] = os.pathsep.join(filter(None, [str(LIB), os.environ.get("PYTHONPATH")]))


def pytest_collectreport(report: pytest.CollectReport) -> None:
    if report.failed:
        print(report.longreprtext)
    if not report.passed:
        announce(report.outcome, report.nodeid, reason(report))


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Function]) -> None:
    named = {argument.partition("::")[2] for argument in config.args}
    items[:] = [item for item in items if config.option.long or item.name in named or not item.get_closest_marker("long")]
    for name, _, value in (setting.partition("=") for setting in config.option.set):
        defaults = {item: parameter.default for item in items
                    if (parameter := inspect.signature(item.obj).parameters.get(name)) and parameter.default is not parameter.empty}
        if not defaults:
            raise pytest.UsageError(f"--set {name}: no selected case has such a default argument")
        for item, default in defaults.items():
            item.obj = functools.partial(item.obj, **{name: type(default)(value)})


def pytest_runtest_protocol(item: pytest.Item) -> bool:
    def case() -> None:
        os.chdir(folder)
        current.check.target = item.stash[CHECK]
        for report in runtestprotocol(item, log=False):
            events.write(pickle.dumps(item.ihook.pytest_report_to_serializable(config=item.config, report=report)))

    signal.signal(signal.SIGTERM, signal.default_int_handler)  # node.py and cluster.py set other handlers on import
    print("#", item.nodeid)
    suite, limit = suite_of(item.nodeid), item.get_closest_marker("time_limit")
    folder = item.stash[SCRATCH] = tempfile.mkdtemp(prefix=f"rookery-{suite}.")
    with tempfile.TemporaryFile("a+b", buffering=0) as events:
        item.stash[CHECK] = Checks(suite, events)
        try:
            jobs = int(os.environ.get("ROOKERY_JOBS", 1))  # of .ci/explore -j
            problem = isolation.run(case, jobs * float(limit.args[0] if limit else item.config.getini("time_limit")))
        except KeyboardInterrupt:
            problem = item.session.shouldfail = "interrupted"
        failed = conclude(item, list(read_events(events)), problem)
    if failed or os.environ.get("ROOKERY_KEEP"):
        print(f"# kept the files of {item.nodeid} in {folder}")
    else:
        shutil.rmtree(folder, ignore_errors=True)
    return True


def pytest_report_teststatus(report: pytest.TestReport) -> tuple[str, str, str]:
    """No progress letters: they would precede the next result on its line."""
    return report.outcome if report.when == "call" or not report.passed else "", "", ""


def pytest_sessionfinish(session: pytest.Session, exitstatus: int) -> None:
    if session.config.option.collectonly:
        return
    if exitstatus and not totals["failed"]:
        announce("failed", "pytest", f"exit status {int(exitstatus)}" if session.testscollected else "no case was selected")
    session.config.add_cleanup(lambda: print(f"{totals['passed']} passed, {totals['failed']} failed, {totals['skipped']} skipped"))


@pytest.fixture
def check(request: pytest.FixtureRequest) -> Checks:
    """check(what, good, detail=""), and the other methods of Checks."""
    return request.node.stash[CHECK]


@pytest.fixture
def scratch(request: pytest.FixtureRequest) -> str:
    """An empty directory, which is also the working directory. It is kept after a failure, or with ROOKERY_KEEP=1."""
    return request.node.stash[SCRATCH]
