"""A Flask application with an embedded node, which each reload restarts.

python flask_app.py   # `flask run` skips the last block

The reloader runs the program in a second process. Only that one serves requests, so only it starts the node.
"""

from contextlib import ExitStack

import flask
from werkzeug.serving import is_running_from_reloader

import typed_raft

DEBUG = True
app = flask.Flask(__name__)


@app.get("/")
def count() -> str:
    """Count the visit."""
    return f"Visit {store.incr('visits')}"


if __name__ == "__main__":
    with ExitStack() as stack:
        if is_running_from_reloader() or not DEBUG:
            store = stack.enter_context(typed_raft.Node("data", address="127.0.0.1:7001")).connect()
        app.run(port=8000, debug=DEBUG)
