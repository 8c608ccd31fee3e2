#!/usr/bin/env bash
# Installs the wheel beside this script. Gradescope's default Python is too old for it, so it gets a Python of its own.
# Submissions still run with the system's python3.
set -euo pipefail
cd /autograder/source

export DEBIAN_FRONTEND=noninteractive
apt-get update
apt-get install --yes python3-venv # add the compilers that submissions need

python3 -m venv /autograder/uv
/autograder/uv/bin/pip install uv
/autograder/uv/bin/uv venv --seed --python '>=3.14,<3.16' /autograder/venv # downloads one if the image has none
/autograder/venv/bin/pip install ./typed_raft-*.whl
/autograder/venv/bin/typed-raft --version
