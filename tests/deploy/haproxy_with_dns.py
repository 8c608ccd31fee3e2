"""Run `deploy/haproxy.cfg` against a mock DNS server and mock nodes. `test_files.py` runs this in private namespaces.

db1 is only in /etc/hosts. db2 and db3 do not resolve at first, and then db2 changes its address.
"""

import socket
import socketserver
import subprocess
import sys
import threading
import time
from contextlib import suppress
from pathlib import Path

RECORDS = {}


class Dns(socketserver.BaseRequestHandler):
    def handle(self) -> None:
        query, server = self.request
        end = query.index(0, 12) + 5
        name, is_ipv4 = query[13 : end - 5], query[end - 4 : end - 2] == b"\0\1"
        address = RECORDS.get(name)
        record = b"\xc0\x0c\0\1\0\1\0\0\0\1\0\4" + socket.inet_aton(address) if address and is_ipv4 else b""
        header = query[:2] + bytes([0x81, 0x80 if address else 0x83, 0, 1, 0, bool(record), 0, 0, 0, 0])
        server.sendto(header + query[12:end] + record, self.client_address)


class Node(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        with suppress(OSError):
            self.rfile.readline()
            self.wfile.write(f"+{self.connection.getsockname()[0]} is a master\r\n".encode())


def wait_until_served_by(*addresses: str) -> None:
    deadline, served = time.monotonic() + 60, set()
    while served != set(addresses):
        assert time.monotonic() < deadline, served
        time.sleep(0.1)
        served = set()
        for _ in range(6):
            with suppress(OSError), socket.create_connection(("127.0.0.1", 6379), 5) as client:
                client.sendall(b"ROLE\r\n")
                served.update(client.recv(100).decode()[1:].split()[:1])


def main(configuration: str, directory: str) -> None:
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    for name, text in {"hosts": "127.0.0.1 db1\n", "resolv.conf": "nameserver 127.0.0.1\n"}.items():
        Path(directory, name).write_text(text)
        subprocess.run(["mount", "--bind", f"{directory}/{name}", f"/etc/{name}"], check=True)
    for server in (socketserver.UDPServer(("127.0.0.1", 53), Dns), socketserver.ThreadingTCPServer(("", 7001), Node)):
        threading.Thread(target=server.serve_forever, daemon=True).start()
    with subprocess.Popen(["haproxy", "-f", configuration]) as proxy:
        try:
            wait_until_served_by("127.0.0.1")
            RECORDS.update({b"db2": "127.0.0.2", b"db3": "127.0.0.3"})
            wait_until_served_by("127.0.0.2", "127.0.0.3")
            RECORDS[b"db2"] = "127.0.0.22"
            wait_until_served_by("127.0.0.22", "127.0.0.3")
        finally:
            proxy.kill()


if __name__ == "__main__":
    main(*sys.argv[1:])
