"""Links in proxied pages and redirects."""

import gzip
import zlib

import pytest

from windlass_api.connections.links import MAX_PAGE_BYTES, Links

LINKS = Links("/p/web:80/proxy", "10.0.0.7:80", "api:6443")


@pytest.mark.parametrize(
    ("url", "expected"),
    [
        ("/", "/p/web:80/proxy/"),
        ("/a/?b=/c#d", "/p/web:80/proxy/a/?b=/c#d"),
        ("http://10.0.0.7:80/a", "/p/web:80/proxy/a"),
        ("http://10.0.0.7/a", "/p/web:80/proxy/a"),
        ("https://api:6443/a", "https://api:6443/p/web:80/proxy/a"),
        ("//10.0.0.7:80?a", "/p/web:80/proxy/?a"),
        ("http://10.0.0.7:80//other/", "/p/web:80/proxy//other/"),
        *(
            (url, url)
            for url in (
                "",
                "a/b",
                "#a",
                "//other/a",
                "//10.0.0.7:81/a",
                "https://other/a",
                "mailto:a",
                "/p/web:80/proxy/a",
            )
        ),
    ],
)
def test_urls(url, expected):
    assert LINKS.url(url) == expected


@pytest.mark.parametrize(
    "page",
    [
        """<A title='> href="/no"' HREF = '@/a'>/no \xff</A><img src=@/b alt=/no/><form action="@/?a&amp;b">""",
        """<!-- <a href="/no"> --><p href="/no"><a data-href="/no" download href="@/">""",
        """<script src="@/s">w('<a href="/no">')</SCRIPT><link href="@/c"><a href="@/unfinished""",
    ],
)
def test_only_links_change(page):
    assert LINKS.page(page.replace("@", "").encode("latin-1"), "") == page.replace("@", LINKS.prefix).encode("latin-1")


@pytest.mark.parametrize(("encoding", "codec"), [("gzip", gzip), ("deflate", zlib)])
def test_compressed_pages(encoding, codec):
    page = codec.compress(b"<a href=/a>")
    assert codec.decompress(LINKS.page(page, encoding)) == b"<a href=/p/web:80/proxy/a>"
    for unreadable in (page[:-3], b"junk", codec.compress(b"<a href=/a>" + bytes(MAX_PAGE_BYTES))):
        assert LINKS.page(unreadable, encoding) == unreadable
