"""Finds a pip on a system that may have none, and translates its configuration for uv, which ignores pip.conf."""

import ast
import importlib.util
import os
import re
import subprocess
import sys
import zipfile
from collections.abc import Mapping
from pathlib import Path

from roamcast.cli.bootstrap import SetupError, debian, log

SYSTEM_CERTIFICATES = Path("/etc/ssl/certs/ca-certificates.crt")
CERTIFICATE_VARIABLES = ("PIP_CERT", "REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE", "SSL_CERT_FILE")
# extra-index-url is left out. uv would prefer that index, and the rebuilt wheels in Raspberry Pi OS's extra index do
# not have the lock file's hashes.
UV_VARIABLES = {
    "index-url": "UV_DEFAULT_INDEX",
    "cert": "SSL_CERT_FILE",
    "client-cert": "SSL_CLIENT_CERT",
    "proxy": "ALL_PROXY",
    "trusted-host": "UV_INSECURE_HOST",
}


def command(python: Path, scratch: Path) -> list[str]:
    """Return the command that runs pip for the interpreter `python`.

    If the system has no pip, Debian's is downloaded into `scratch`. Raises SetupError.
    """
    folders = [Path("/usr/share/python-wheels")]
    if ensurepip := importlib.util.find_spec("ensurepip"):
        folders += [Path(folder, "_bundled") for folder in ensurepip.submodule_search_locations or []]
    wheels = [wheel for folder in folders for wheel in sorted(folder.glob("pip-*.whl"))]
    if not wheels:
        if importlib.util.find_spec("pip") is not None:
            return [sys.executable, "-P", "-m", "pip", "--python", str(python)]
        if not debian.has_apt():
            raise SetupError(f"{sys.executable} has no pip; install it (python3-pip on many systems) and start again")
        return [str(python), str(_download(scratch / "pip"))]
    return [str(python), f"{wheels[-1]}/pip"]  # the interpreter's own comes last, and fits its version


def _download(folder: Path) -> Path:
    """Unpack Debian's pip into `folder`, and return the package's directory. Raises SetupError."""
    log("downloading pip from Debian.")
    debian.fetch(["python3-pip-whl"], folder)
    with zipfile.ZipFile(next(folder.rglob("pip-*.whl"))) as wheel:
        wheel.extractall(folder)
    if not SYSTEM_CERTIFICATES.exists():
        # Debian 13's pip opens the system's bundle on import, whatever `cert` says. Restore pip's own default.
        certifi = folder.absolute() / "pip/_vendor/certifi/core.py"
        own_bundle = certifi.with_name("cacert.pem")
        source = certifi.read_text("utf-8").replace(repr(str(SYSTEM_CERTIFICATES)), repr(str(own_bundle)))
        certifi.write_text(source, "utf-8")
    return folder / "pip"


def environment(pip: list[str], scratch: Path) -> dict[str, str]:
    """Return the installers' environment: the user's, with a CA bundle and without other install targets."""
    ignored = ("PYTHONPATH", "PYTHONHOME", "PIP_TARGET", "PIP_PREFIX", "PIP_ROOT", "PIP_CONSTRAINT")
    variables = {name: value for name, value in os.environ.items() if name not in ignored} | {
        "TMPDIR": str(scratch),
        "PIP_NO_CACHE_DIR": "1",
        "PIP_DISABLE_PIP_VERSION_CHECK": "1",
        "PIP_USER": "0",
        "PIP_REQUIRE_VIRTUALENV": "0",
        "LC_ALL": "C.UTF-8",
    }
    if "cert" not in configuration(pip, variables) and (bundle := _ca_bundle(scratch)):
        variables["PIP_CERT"] = str(bundle)
    return variables


def configuration(pip: list[str], variables: Mapping[str, str]) -> dict[str, str]:
    """Return the settings that `pip install` would use, such as {"index-url": ...}."""
    listing = subprocess.run([*pip, "config", "list"], env=variables, text=True, capture_output=True).stdout
    return {
        key: value
        for section in ("global", "install", ":env:")  # in rising precedence
        for key, literal in re.findall(rf"(?m)^{section}\.([\w-]+)=(.*)$", listing)
        if (value := " ".join(ast.literal_eval(literal).split()))
    }


def uv_settings(settings: Mapping[str, str]) -> tuple[list[str], dict[str, str]]:
    """Return the options and environment variables that give uv these settings of pip."""
    links = settings.get("find-links", "").split()
    # pip skips a missing folder, but uv would fail.
    options = [f"--find-links={link}" for link in links if "://" in link or os.path.exists(link)]
    if settings.get("no-index", "").lower() in ("1", "true", "yes", "on"):
        options.append("--no-index")
    return options, {variable: settings[key] for key, variable in UV_VARIABLES.items() if key in settings}


def _ca_bundle(scratch: Path) -> Path | None:
    """Return the user's or the system's CA certificates. A minimal Debian has none, so they are downloaded."""
    for name in CERTIFICATE_VARIABLES:
        if os.environ.get(name):
            return Path(os.environ[name])
    if SYSTEM_CERTIFICATES.exists():
        return SYSTEM_CERTIFICATES
    if not debian.has_apt():
        return None
    log("downloading CA certificates from Debian.")
    try:
        debian.fetch(["ca-certificates"], scratch / "certificates")
    except SetupError as error:  # a local index may need none
        log(f"{error}; continuing without them.")
        return None
    certificates = sorted((scratch / "certificates/usr/share/ca-certificates").rglob("*.crt"))
    bundle = scratch / "certificates.pem"
    bundle.write_bytes(b"\n".join(path.read_bytes() for path in certificates))
    return bundle
