"""build_tree.py: test programs that the default build leaves out."""
from pathlib import Path

from cluster import ROOKERY, sh

BUILD = Path(ROOKERY).parent


def built(program: str) -> Path:
    """Builds a program, and returns its path."""
    sh("make", "-s", "-C", BUILD, program)
    return BUILD / program
