"""The passphrase and its placeholder."""

from roamcast.node.schema import secret


def test_a_stored_configuration_shows_only_whether_there_is_a_passphrase():
    texts = ["", "emulated", "open sesame"]
    assert list(map(secret.is_private, texts)) == [False, False, True]
    assert list(map(secret.redacted, texts)) == ["", "emulated", "emulated"]


def test_each_common_way_to_refer_to_a_secret_gets_a_warning():
    for text in (
        "~/secrets/passphrase",
        "../secrets/passphrase",
        "The-Passphrase.txt",
        "$ROAMCAST_SECRET_2",
        "$group_secret",
    ):
        assert secret.warning(text).startswith("looks like a path or a variable"), text
