"""current.py: objects of the running case, for suites in which many functions and threads use them.

Each case has a process of its own, so these names never refer to the objects of another case.
"""
from typing import Any


class Current:
    """Forwards to the object that is assigned to `target` when the case starts."""
    target: Any = None

    def __getattr__(self, name: str) -> Any:
        return getattr(self.target, name)

    def __call__(self, *arguments: Any, **options: Any) -> Any:
        return self.target(*arguments, **options)


check = Current()  # the value of the fixture `check`
