"""Installs the client libraries below target/failover."""

import shutil
import subprocess
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
WORK = HERE.parents[2] / "target/failover"


def install_javascript():
    """Also copies the applications, because Node.js looks for packages beside them."""
    WORK.mkdir(parents=True, exist_ok=True)
    for path in [HERE / "package.json", *HERE.glob("*.mjs")]:
        shutil.copy(path, WORK)
    quiet = ["--silent", "--no-audit", "--no-fund", "--no-package-lock"]
    subprocess.run(["npm", "install", "--prefix", WORK, "--cache", WORK.parent / "clients/npm-cache", *quiet], check=True)


def install_python():
    """Returns the interpreter that has the libraries."""
    python = WORK / "python/bin/python"
    if not python.exists():
        subprocess.run([sys.executable, "-m", "venv", WORK / "python"], check=True)
    subprocess.run([python, "-m", "pip", "install", "--quiet", "--disable-pip-version-check", "-r", HERE / "requirements.txt"], check=True)
    return python
