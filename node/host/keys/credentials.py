"""Check and load the keys of a real host, for the daemon and for RoamingClient alike."""

from dataclasses import replace
from pathlib import Path

from roamcast.node.core.link.auth.keys import Keyring
from roamcast.node.host.keys import keyfile, roster
from roamcast.node.host.settings import Settings, SettingsError


def load(settings: Settings, source: Path | str) -> Settings:
    """Return the settings with their group keys (`keys`), and their signing key and roster (`signing`).

    Raises SettingsError, which names `source`, if the settings conflict; KeyFileError if a file is unusable; and
    PluginError if signatures lack their library.
    """
    if conflict := _find_conflict(settings):
        raise SettingsError(f"{source}: {conflict}")
    keys = keyfile.read(settings.key_file) if settings.key_file else Keyring.from_passphrase(settings.config.secret)
    if settings.signing_key is None or settings.roster is None:
        return replace(settings, keys=keys)
    return replace(settings, keys=keys, signing=roster.read(settings.node, settings.signing_key, settings.roster))


def _find_conflict(settings: Settings) -> str | None:
    config = settings.config
    has_group_key = bool(config.secret or settings.key_file)
    if config.secret and settings.key_file:
        return "node.secret: found together with a key file; give only one of the two"
    if config.encryption and not has_group_key:
        return "node.encryption: found true without a group key; use `roamcast key new` and `keys`"
    return roster.settings_error(config.signatures, has_group_key, settings.signing_key, settings.roster)
