"""An interactive space-time diagram of a run, as one self-contained HTML file that needs no network.

`picture` computes the diagram's data (with `timing`, `messages`, `bands` and `requests`), `html` embeds it in the page,
and `assets/` holds the template, style and scripts that draw it and handle input.
"""

from audit.page.html import page, write_page

__all__ = ["page", "write_page"]
