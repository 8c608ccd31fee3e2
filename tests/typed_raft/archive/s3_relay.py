"""A small S3 server on loopback, behind a relay that injects a fault into any request."""

import base64
import hashlib
import re
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import NamedTuple
from urllib.parse import parse_qsl, unquote, urlsplit

ERRORS = {
    "SlowDown": 503,
    "InternalError": 500,
    "RequestTimeout": 400,
    "TooManyRequests": 429,
    "OperationAborted": 409,
}
FAULTS = (*ERRORS, "reset", "lost reply", "late error", "broken body", "short body", "error in body", "corrupt upload")
"""The temporary faults. From `lost reply` to `short body`, the server has acted."""

LISTINGS = (
    *("tokens", "only version 1", "no token", "ignores token", "only the first page"),
    *("denies truncation", "new token for the same page", "unsorted without token"),
)


class Reply(NamedTuple):
    status: int
    body: bytes = b""
    headers: tuple = ()


def refusal(status: int, code: str) -> Reply:
    return Reply(status, f"<Error><Code>{code}</Code><Message>Refused</Message></Error>".encode())


class Bucket:
    """The state and the correct replies of one bucket. The other attributes select a server's peculiarities."""

    def __init__(self) -> None:
        self.objects, self.uploads, self.cold = {}, {}, set()
        self.listing, self.has_ranges, self.has_conditions, self.is_versioned = "tokens", True, True, False
        self.token = ""
        """The session token that is valid, which stands for the secret."""
        self.conflicts = 0
        """The number of next multipart uploads that are discarded at their completion."""
        self._upload_count = self._page_count = 0

    def reply(self, method, name, query, headers, body) -> Reply:
        if headers.get("X-Amz-Security-Token", "") != self.token:
            return refusal(403, "SignatureDoesNotMatch")
        if headers.get("Content-MD5") not in {None, base64.b64encode(hashlib.md5(body).digest()).decode()}:
            return refusal(400, "BadDigest")
        if "uploads" in query or "uploadId" in query:
            return self._multipart(method, name, query, headers, body)
        if method == "PUT":
            return self._store(name, headers, body)
        if method == "DELETE":
            self.objects.pop(name, None)
            return Reply(204, headers=(("x-amz-delete-marker", "true"),) * self.is_versioned)
        return self._read(method, name, headers) if name else self._list(query)

    def _store(self, name, headers, data) -> Reply:
        if "If-None-Match" in headers and not self.has_conditions:
            return refusal(501, "NotImplemented")
        if "If-None-Match" in headers and name in self.objects:
            return refusal(412, "PreconditionFailed")
        self.objects[name] = data
        return Reply(200)

    def _multipart(self, method, name, query, headers, body) -> Reply:
        if "uploads" in query:
            self._upload_count += 1
            self.uploads[str(self._upload_count)] = {}
            return Reply(200, b"<Result><UploadId>%d</UploadId></Result>" % self._upload_count)
        if (parts := self.uploads.get(query["uploadId"])) is None:
            return refusal(404, "NoSuchUpload")
        if method == "PUT":
            parts[int(query["partNumber"])] = body
            return Reply(200)
        if method == "POST" and self.conflicts:
            self.conflicts -= 1
            del self.uploads[query["uploadId"]]
            return refusal(409, "ConditionalRequestConflict")
        if method == "POST":
            assert list(map(int, re.findall(rb"<PartNumber>(\d+)", body))) == sorted(parts)
            if (reply := self._store(name, headers, b"".join(parts[each] for each in sorted(parts)))).status != 200:
                return reply
        del self.uploads[query["uploadId"]]
        return Reply(200, b"<Result><ETag>1</ETag></Result>") if method == "POST" else Reply(204)

    def _read(self, method, name, headers) -> Reply:
        if name not in self.objects:
            return refusal(404, "NoSuchKey")
        data = self.objects[name]
        if method == "GET" and name in self.cold:
            return refusal(403, "InvalidObjectState")
        if method == "HEAD" or not self.has_ranges:
            return Reply(200, data)
        first, last = headers["Range"].removeprefix("bytes=").split("-")
        if not (part := data[int(first) : int(last) + 1 if last else None]):
            return refusal(416, "InvalidRange")
        return Reply(206, part, (("Content-Range", f"bytes {first}-{int(first) + len(part) - 1}/{len(data)}"),))

    def _list(self, query) -> Reply:
        is_new = "list-type" in query and self.listing != "only version 1"
        after = query.get("continuation-token" if is_new else "marker", "")
        if self.listing == "only the first page" or (
            is_new and self.listing in {"ignores token", "new token for the same page"}
        ):
            after = ""
        names = sorted(name for name in self.objects if name > after)
        names = names[::-1] if self.listing == "unsorted without token" else names
        page = names[: int(query["max-keys"])]
        text = f"<IsTruncated>{str(page != names and self.listing != 'denies truncation').lower()}</IsTruncated>"
        if page != names and is_new and self.listing not in {"no token", "unsorted without token"}:
            self._page_count += 1
            assert self._page_count < 1000, "the listing does not end"
            token = self._page_count if self.listing == "new token for the same page" else page[-1]
            text += f"<NextContinuationToken>{token}</NextContinuationToken>"
        for name in page:
            text += f"<Contents><Key>{name}</Key><Size>{len(self.objects[name])}</Size>"
            text += "<LastModified>2026-01-01T00:00:00Z</LastModified></Contents>"
        return Reply(200, f"<ListBucketResult>{text}</ListBucketResult>".encode())


class Relay(ThreadingHTTPServer):
    """Serves `bucket`. `faults` has a fault or None for each next request, with the share of a body that arrives."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.bucket, self.faults, self.injected, self.methods = Bucket(), [], 0, []
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def handle_error(self, *_) -> None:
        """Clients close connections whose replies they do not need."""

    def close(self) -> None:
        self.shutdown()
        self.server_close()


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, *_) -> None:
        pass

    def serve(self) -> None:
        relay, url = self.server, urlsplit(self.path)
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        fault, share = relay.faults.pop(0) if relay.faults else (None, 0)
        relay.injected += fault is not None
        relay.methods.append(self.command)
        name, query = unquote(url.path).removeprefix("/bucket").lstrip("/"), dict(parse_qsl(url.query, True))
        if fault in ERRORS:
            reply = refusal(ERRORS[fault], fault)
        elif fault == "error in body":
            reply = refusal(200 if self.command == "POST" and "uploadId" in query else 500, "InternalError")
        elif fault != "reset":
            body += b"x" if fault == "corrupt upload" and self.command == "PUT" else b""
            reply = relay.bucket.reply(self.command, name, query, self.headers, body)
        self.close_connection = fault is not None
        if fault in {"reset", "lost reply"}:
            return
        reply = refusal(504, "GatewayTimeout") if fault == "late error" else reply
        arrived = reply.body[: int(share * len(reply.body))] if fault in {"broken body", "short body"} else reply.body
        is_relabelled = fault == "short body" and (reply.status == 206 or (reply.status == 200 and (query or not name)))
        self.send_response(reply.status)
        length = len(arrived if is_relabelled else reply.body)
        for header in (("Content-Length", length), ("ETag", '"1"'), *reply.headers):
            self.send_header(*header)
        if self.close_connection:
            self.send_header("Connection", "close")
        self.end_headers()
        self.wfile.write(b"" if self.command == "HEAD" else arrived)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = serve  # noqa: N815
