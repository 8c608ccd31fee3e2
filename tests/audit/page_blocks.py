"""The blocks of data in the HTML of a page."""

import base64
import gzip
import re


def block(text: str, name: str) -> str:
    found = re.search(rf'<script type="application/octet-stream" id="data-{name}">([^<]*)</script>', text)
    assert found is not None
    return gzip.decompress(base64.b64decode(found[1])).decode()
