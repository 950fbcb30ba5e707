"""Rewrites a backend's links so that they lead through the proxy, as Kubernetes does. Pure.

Only the values of link attributes change; every other byte is kept. The page comes from an untrusted pod, so no pattern
here backtracks.

Links in an HTML page larger than 4 MiB are not rewritten.
"""

import gzip
import html
import re
import zlib
from dataclasses import dataclass, replace
from functools import partial

MAX_PAGE_BYTES = 4 << 20
"""Larger pages are passed through unchanged."""
ENCODINGS = ("", "identity", "gzip", "deflate")
LINK_ATTRIBUTES = {
    "a": "href",
    "applet": "codebase",
    "area": "href",
    "audio": "src",
    "base": "href",
    "blockquote": "cite",
    "body": "background",
    "button": "formaction",
    "command": "icon",
    "del": "cite",
    "embed": "src",
    "form": "action",
    "frame": "longdesc src",
    "head": "profile",
    "html": "manifest",
    "iframe": "longdesc src",
    "img": "longdesc src usemap",
    "input": "formaction src usemap",
    "ins": "cite",
    "link": "href",
    "object": "classid codebase data usemap",
    "q": "cite",
    "script": "src",
    "source": "src",
    "video": "poster src",
}
_TAG = re.compile(
    r"""<!--.*?(?:-->|\Z)|<([a-zA-Z][^\s/>]*+)((?:[^>=]++|=\s*+(?:"[^"]*+"?|'[^']*+'?|[^\s>]*+))*+)""",
    re.DOTALL | re.ASCII,
)
_ATTRIBUTE = re.compile(r"""([^\s/=]++)(?:\s*+=\s*+(["']?)((?<=")[^"]*+|(?<=')[^']*+|\S*+)["']?)?""", re.ASCII)
_END_OF_TEXT = {name: re.compile(f"</{name}|\\Z", re.IGNORECASE) for name in ("script", "style", "textarea", "title")}
"""Elements whose content is text, even where it looks like tags."""
_DEFAULT_PORT = re.compile(r":(?:80|443)$")
_ORIGIN = re.compile(r"(?:https?:)?//([^/?#]*)", re.IGNORECASE)


@dataclass(frozen=True, slots=True)
class Links:
    """`prefix` is the path that leads to the backend's root. `host` is the backend's authority.

    `public_host` is the one that the client used, which a backend can learn from X-Forwarded-Host.
    """

    prefix: str
    host: str
    public_host: str = ""

    def url(self, url: str) -> str:
        """Return a URL as the client must see it. Relative URLs and those of other hosts are unchanged."""
        origin = _ORIGIN.match(url)
        path = url[origin.end() :] if origin else url
        public = origin[0] if origin and origin[1] and origin[1] == self.public_host else ""
        if origin and not public and _DEFAULT_PORT.sub("", origin[1]) != _DEFAULT_PORT.sub("", self.host):
            return url
        if origin and not path.startswith("/"):
            path = "/" + path
        if not path.startswith("/") or f"{path}/".startswith(f"{self.prefix}/"):
            return public + path
        return public + self.prefix + path

    def page(self, body: bytes, encoding: str) -> bytes:
        """Return an HTML page with its links rewritten, in the same Content-Encoding.

        An unreadable one is unchanged.
        """
        if encoding not in ("gzip", "deflate"):
            return self._html(body)
        inflater = zlib.decompressobj(zlib.MAX_WBITS | 32)  # 32 accepts both zlib and gzip headers
        try:
            plain = inflater.decompress(body, MAX_PAGE_BYTES)
        except zlib.error:
            return body
        if not inflater.eof or inflater.unused_data:
            return body
        return gzip.compress(self._html(plain), 1) if encoding == "gzip" else zlib.compress(self._html(plain), 1)

    def _html(self, body: bytes) -> bytes:
        text = body.decode("latin-1")
        parts = []
        copied = 0
        position = 0
        while tag := _TAG.search(text, position):
            name = (tag[1] or "").lower()
            position = tag.end()
            if name in LINK_ATTRIBUTES:
                rewrite = partial(self._attribute, LINK_ATTRIBUTES[name].split())
                parts += [text[copied : tag.start(2)], _ATTRIBUTE.sub(rewrite, tag[2])]
                copied = position
            if name in _END_OF_TEXT:
                end = _END_OF_TEXT[name].search(text, position)
                if end:
                    position = end.end()
        return "".join([*parts, text[copied:]]).encode("latin-1")

    def _attribute(self, names: list[str], found: re.Match[str]) -> str:
        if found[3] is None or found[1].lower() not in names:
            return found[0]
        value = replace(self, prefix=html.escape(self.prefix)).url(found[3])
        return found.string[found.start() : found.start(3)] + value + found.string[found.end(3) : found.end()]
