def test_contacts_take_no_origin(tmp_path):
    options = "--hosts 2 --duration 9 --set area=[90,90] --to contacts --range 50 --origin 50 8"
    result = here("trace", "generate", "static_random", "out", *options.split(), cwd=tmp_path)
    assert result.returncode == 2 and "--origin: found together with --range" in result.stderr
