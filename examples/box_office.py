"""A WSGI application for servers with several workers. Each worker is a client; `box_office_node.py` runs the node.

pip install gunicorn
export STORE=127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003
NODE=127.0.0.1:7001 DATA=data1 gunicorn box_office:app -c box_office_node.py -w 4 -b 127.0.0.1:8001   # and so on
curl -X POST 'localhost:8001/?guest=ann&seat=A1&seat=A2'
"""

import os
from urllib.parse import parse_qs
from wsgiref.types import StartResponse, WSGIEnvironment

from seat_reservation import SeatTakenError, Theatre

import typed_raft

theatre = Theatre.open(typed_raft.connect(os.environ["STORE"]), "tonight")  # each worker opens its own connections


def app(request: WSGIEnvironment, start_response: StartResponse) -> list[bytes]:
    """Reserve the seats that a POST request names."""
    query = parse_qs(request.get("QUERY_STRING", ""))
    if request["REQUEST_METHOD"] != "POST" or not {"guest", "seat"} <= query.keys():
        status, text = "400 Bad Request", "Send POST /?guest=NAME&seat=SEAT."
    else:
        try:
            status, text = "200 OK", " ".join(theatre.reserve(query["guest"][0], query["seat"]))
        except SeatTakenError as error:
            status, text = "409 Conflict", str(error)
    start_response(status, [("Content-Type", "text/plain; charset=utf-8")])
    return [f"{text}\n".encode()]
