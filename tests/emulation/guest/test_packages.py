"""Choosing, downloading and verifying Debian packages."""

import hashlib
import http.server
import io
import tarfile
import threading

import pytest

from roamcast.emulation.guest import GuestError, packages, uml

CONTENT = bytes(range(251)) * 10_000


class Mirror(http.server.BaseHTTPRequestHandler):
    """/half hangs up after half of CONTENT, and /plain ignores ranges."""

    def do_GET(self) -> None:
        start = int(self.headers.get("Range", "0").strip("bytes=-")) if self.path == "/half" else 0
        self.send_response(404 if self.path == "/gone" else 206 if start else 200)
        self.end_headers()
        self.wfile.write({"/half": CONTENT[start:][: len(CONTENT) // 2], "/plain": CONTENT, "/gone": b""}[self.path])


@pytest.fixture
def download(tmp_path, monkeypatch):
    monkeypatch.setenv("no_proxy", "127.0.0.1")

    def fetch(*names: str, content: bytes = CONTENT) -> bytes:
        urls = tuple(f"http://127.0.0.1:{server.server_port}/{name}" for name in names)
        package = packages.Package(names[0], len(content), hashlib.sha256(content).hexdigest(), urls)
        packages.download(package, tmp_path, lambda what, share: None)
        return (tmp_path / package.name).read_bytes()

    with http.server.HTTPServer(("127.0.0.1", 0), Mirror) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        yield fetch
        server.shutdown()


def test_an_interrupted_download_resumes(download):
    with pytest.raises(GuestError, match="closed early"):
        download("half")
    assert download("half") == CONTENT


@pytest.mark.parametrize("first", ["gone", "half"])
def test_a_download_falls_back_to_the_next_address(download, first):
    assert download(first, "plain") == CONTENT


def test_a_download_with_the_wrong_checksum_is_deleted(download, tmp_path):
    with pytest.raises(GuestError, match="found SHA-256"):
        download("plain", content=CONTENT[::-1])
    assert not (tmp_path / "plain").exists()


def test_without_a_mirror_the_user_supplies_the_package_and_it_is_verified(tmp_path):
    package = packages.Package("source.deb", 4, hashlib.sha256(b"good").hexdigest(), ())

    def download() -> None:
        packages.download(package, tmp_path, lambda what, share: None)

    with pytest.raises(GuestError, match=r"no Debian mirror.*snapshot archive"):
        download()
    (tmp_path / "source.deb").write_bytes(b"evil")
    with pytest.raises(GuestError, match="found SHA-256"):
        download()
    (tmp_path / "source.deb").write_bytes(b"good")
    download()


def test_the_download_is_the_current_apt_source_or_else_the_pinned_one(monkeypatch, tmp_path):
    monkeypatch.setattr(packages, "DEBIAN_TEMPLATE", tmp_path / "Debian.info")
    name = "linux-source-6.1_6.1.999-1_all.deb"
    answers = {
        "download": f"'http://mirror/updates/{name}' {name} 7 SHA256:ab",
        "indextargets": "http://mirror/debian/",
    }
    monkeypatch.setattr(packages, "_apt", lambda verb, *_: answers.get(verb, ""))
    assert uml.downloads() == [packages.Package(name, 7, "ab", (f"http://mirror/updates/{name}",))]
    del answers["download"]
    assert uml.downloads()[0].urls == (f"http://mirror/debian/pool/main/{uml.PINNED_SOURCE[0]}",)
    assert uml.missing_source(None) == []
    answers.clear()
    assert "--source FILE" in uml.missing_source(None)[0]


def test_a_later_series_whose_name_begins_alike_is_not_taken(monkeypatch):
    """This is what apt answers on Debian 13."""
    name = "linux-source-6.12_6.12.117-1_all.deb"
    monkeypatch.setattr(packages, "_apt", lambda *_: f"'http://mirror/{name}' {name} 7 SHA256:ab")
    assert packages.candidate("linux-source-6.1") is None
    assert packages.candidate("linux-source-6.12").name == name


@pytest.mark.skipif(not packages.DEBIAN_TEMPLATE.exists(), reason="needs the package python-apt-common")
def test_without_a_debian_source_in_apt_the_download_comes_from_debians_archive(monkeypatch):
    monkeypatch.setattr(packages, "_apt", lambda verb, *_: "http://mirror/ubuntu/" if verb == "indextargets" else "")
    assert uml.missing_source(None) == []
    assert uml.downloads()[0].urls[0].endswith(f"/debian/pool/main/{uml.PINNED_SOURCE[0]}")


def test_the_regular_files_of_a_package_are_found_behind_members_of_odd_length(tmp_path):
    data = io.BytesIO()
    with tarfile.open(fileobj=data, mode="w:xz", preset=0) as archive:
        for name, kind, content in (("./usr", tarfile.DIRTYPE, b""), ("./usr/a.txt", tarfile.REGTYPE, b"text")):
            member = tarfile.TarInfo(name)
            member.type, member.size = kind, len(content)
            archive.addfile(member, io.BytesIO(content))
    members = {"debian-binary": b"2.0\n", "control.tar.xz": b"odd", "data.tar.xz": data.getvalue()}
    parts = [f"{name:48}{len(body):<10}`\n".encode() + body + b"\n" * (len(body) % 2) for name, body in members.items()]
    (tmp_path / "a.deb").write_bytes(b"!<arch>\n" + b"".join(parts))
    assert [(name, file.read()) for name, file in packages.files(tmp_path / "a.deb")] == [("usr/a.txt", b"text")]


@pytest.mark.parametrize(
    ("name", "is_accepted"),
    [("linux-6.1.9.tar.xz", True), ("linux-source-6.1.tar.gz", True), ("linux-6.12.tar.xz", False), ("a.zip", False)],
)
def test_only_a_tarball_of_the_tested_series_replaces_the_download(tmp_path, name, is_accepted):
    assert uml.missing_source(tmp_path / name)
    (tmp_path / name).touch()
    assert (uml.missing_source(tmp_path / name) == []) == is_accepted
