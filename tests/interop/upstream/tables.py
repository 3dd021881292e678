"""tables.py: reads the files "classes" and "expected-failures". The comments at their tops describe the columns."""
import dataclasses
import re

from release import HERE


@dataclasses.dataclass
class Class:
    module: str
    name: str
    cases: int
    seconds: int
    note: str


@dataclasses.dataclass(frozen=True)
class ExpectedFailure:
    class_name: str  # without its package
    case: str  # a regular expression for "METHOD" or "METHOD DISPLAY-NAME"
    kind: str  # rookery, both or racy
    reason: str

    def is_in(self, class_name: str) -> bool:
        return class_name.endswith("." + self.class_name)

    def matches(self, class_name: str, method: str, display_name: str) -> bool:
        return self.is_in(class_name) and any(re.fullmatch(self.case, x) for x in (method, f"{method} {display_name}"))


def rows(file: str) -> list[str]:
    return [line for line in (HERE / file).read_text().splitlines() if line.strip() and not line.startswith("#")]


def read_classes() -> list[Class]:
    fields = ([*row.split(None, 4), ""] for row in rows("classes"))
    return [Class(module, name, int(cases), int(seconds), note) for module, name, cases, seconds, note, *_ in fields]


def write_classes(classes: list[Class]) -> None:
    comments = [line for line in (HERE / "classes").read_text().splitlines() if line.startswith("#")]
    lines = [f"{c.module} {c.name} {c.cases} {c.seconds} {c.note}".rstrip() for c in classes]
    (HERE / "classes").write_text("\n".join([*comments, *lines, ""]))


def read_expected_failures() -> list[ExpectedFailure]:
    """An unindented line has the kind and the reason of the indented cases below it."""
    failures, heading = [], []
    for row in rows("expected-failures"):
        if row[0].isspace():
            failures.append(ExpectedFailure(*row.strip().split("#", 1), *heading))
        else:
            heading = row.split(": ", 1)
            assert heading[0] in ("rookery", "both", "racy"), row
    return failures
