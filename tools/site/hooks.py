"""MkDocs hooks that make a site of the pages as they are written for GitHub.

They add what is not in `docs/`: the Markdown files of the root, a page for each other file that a page links to, the
API reference, and the scripts that the theme would otherwise load from a CDN.
"""

import posixpath
import re
import textwrap
from pathlib import Path
from typing import Final

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.plugins import get_plugin_logger
from mkdocs.structure.files import File, Files, InclusionLevel
from mkdocs.structure.pages import Page
from mkdocs.utils import get_relative_url

ROOT_PAGES: Final = {
    "README.md": "index.md",
    "CHANGELOG.md": "changelog.md",
    "CONTRIBUTING.md": "contributing.md",
    "SECURITY.md": "security.md",
    "benchmarks/README.md": "benchmarks.md",
    "deploy/README.md": "deploy.md",
    "client_failover/README.md": "sessions.md",
    "tests/raft-rules.md": "raft-rules.md",
    "examples/gradescope/README.md": "grading-a-course.md",
    "examples/without-proxy.md": "without-proxy.md",
}
"""The site's name for each page outside `docs/`."""

MERMAID: Final = "assets/javascripts/mermaid.js"
SEARCH_WORKER: Final = "assets/javascripts/iframe-worker.js"
SCRIPTS: Final = {MERMAID: "@mermaid-js/tiny/dist/mermaid.tiny.js", SEARCH_WORKER: "iframe-worker/shim/index.js"}
"""The path of each script in the site, and in `node_modules`."""

_HERE: Final = Path(__file__).parent
_LANGUAGES: Final = {
    ".json": "json",
    ".md": "markdown",
    ".py": "python",
    ".service": "systemd",
    ".toml": "toml",
    ".yaml": "yaml",
    ".yml": "yaml",
    "Dockerfile": "docker",
}
_CODE_OR_LINK: Final = re.compile(
    r"^ *(?P<fence>`{3,}).*?^ *(?P=fence)$|`[^`]*`|\]\((?P<path>[\w.][\w./-]*)(?P<anchor>#[^)\s]*)?\)",
    re.MULTILINE | re.DOTALL,
)
"""A relative link. Code matches too, without a `path`, so that what looks like a link inside it is skipped."""
_CODE_OR_LIST_ITEM: Final = re.compile(
    r"^(?P<fence>`{3,})(?s:.*?)^(?P=fence)$|^(?:- |\d\. ).*\n(?P<body>(?:\n* +.*\n)+)", re.MULTILINE
)

_log: Final = get_plugin_logger("site")


def on_config(config: MkDocsConfig) -> None:
    """Use the local scripts. Without them, leave out what needs them rather than load them from a CDN."""
    config.extra["polyfills"] = [SEARCH_WORKER] if _has_scripts() else []
    if not _has_scripts():
        _log.info("Without npm, diagrams appear as text, and search needs 'make docs-serve'.")
        config.plugins["material/offline"].config["enabled"] = False
        config.mdx_configs["pymdownx.superfences"]["custom_fences"] = []


def on_files(files: Files, config: MkDocsConfig) -> None:
    """Add the files that are not in `docs/`, and point the links of every page at their place in the site."""
    root = Path(config.config_file_path).parent
    pages = {f"docs/{file.src_uri}": file for file in files.documentation_pages()}
    for path, uri in ROOT_PAGES.items():
        pages[path] = File.generated(config, uri, abs_src_path=str(root / path))
        files.append(pages[path])
    for path, file in pages.items():
        file.content_string = _with_lists_indented(_with_site_links(file, path, files, config))
    for module in re.findall(r"'api/([\w.]+)\.md'", str(config.nav)):
        files.append(File.generated(config, f"api/{module}.md", content=f"::: {module}\n"))
    files.append(File.generated(config, "assets/site.css", abs_src_path=str(_HERE / "site.css")))
    if _has_scripts():
        for uri, path in SCRIPTS.items():
            files.append(File.generated(config, uri, abs_src_path=str(_HERE / "node_modules" / path)))


def on_page_content(html: str, page: Page, **_: object) -> str:
    """Load Mermaid, which has 2.5 MB, only on a page with a diagram."""
    if '<pre class="mermaid">' not in html:
        return html
    return f'{html}<script src="{get_relative_url(MERMAID, page.url)}"></script>'


def _has_scripts() -> bool:
    return all((_HERE / "node_modules" / path).exists() for path in SCRIPTS.values())


def _with_site_links(page: File, page_path: str, files: Files, config: MkDocsConfig) -> str:
    """The text of the page at `page_path` in the repository. Adds the files outside `docs/` that it links to."""
    root = Path(config.config_file_path).parent

    def rewrite(found: re.Match[str]) -> str:
        if found["path"] is None:
            return found[0]
        path = posixpath.normpath(posixpath.join(posixpath.dirname(page_path), found["path"]))
        if path.startswith("../") or not (root / path).is_file():
            _log.warning(f"{page_path} links to {found['path']}, which is not a file of the repository.")
            return found[0]
        uri = ROOT_PAGES.get(path) or (path.removeprefix("docs/") if path.startswith("docs/") else f"files/{path}.md")
        if files.get_file_from_path(uri) is None:
            content = _source_page(root, path)
            files.append(File.generated(config, uri, content=content, inclusion=InclusionLevel.NOT_IN_NAV))
        return f"]({posixpath.relpath(uri, posixpath.dirname(page.src_uri) or '.')}{found['anchor'] or ''})"

    return _CODE_OR_LINK.sub(rewrite, page.content_string)


def _with_lists_indented(text: str) -> str:
    """Indent the body of each list item by four spaces, as Python-Markdown needs; GitHub aligns it with the text."""

    def indent(found: re.Match[str]) -> str:
        if found["body"] is None:
            return found[0]
        body = _with_lists_indented(textwrap.dedent(found["body"]))
        return found[0].removesuffix(found["body"]) + textwrap.indent(body, "    ")

    return _CODE_OR_LIST_ITEM.sub(indent, text)


def _source_page(root: Path, path: str) -> str:
    """A page that shows a file of the repository, with a button to copy it."""
    language = _LANGUAGES.get(Path(path).suffix or Path(path).name, "text")
    text = (root / path).read_text("utf-8").rstrip("\n")
    return f"---\nhide: [toc]\nsearch:\n  exclude: true\n---\n\n# `{path}`\n\n``````{language}\n{text}\n``````\n"
