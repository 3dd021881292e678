"""Loads the plug-in and the fixtures of tests/interop/lib for every suite."""
import os
import shutil
import sys

# Leave no bytecode in the tree. pytest has already written that of this file.
sys.dont_write_bytecode = True
shutil.rmtree(os.path.join(os.path.dirname(__file__), "__pycache__"), ignore_errors=True)
os.environ["PYTHONDONTWRITEBYTECODE"] = "1"

# A command without an address must reach neither the user's profile nor localhost:9092. This value has no port.
os.environ["ROOKERY_BOOTSTRAP_SERVER"] = "no-address"
os.environ.pop("ROOKERY_PROFILE", None)
# No node may use the AWS credentials of the user or the machine.
for name in [name for name in os.environ if name.startswith("AWS_")]:
    del os.environ[name]
os.environ["AWS_EC2_METADATA_DISABLED"] = "true"

if "ROOKERY_BUILD" in os.environ:  # cases change their working directory
    os.environ["ROOKERY_BUILD"] = os.path.abspath(os.environ["ROOKERY_BUILD"])

pytest_plugins = ["harness", "system_fixtures", "client_libraries"]
