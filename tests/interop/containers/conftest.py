"""The fixtures of the container engine."""
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).parents[1] / "dist"))  # for debian_root
from engine import compose_program, engine, stores  # noqa: E402, F401
