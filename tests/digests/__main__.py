"""Compare the records, datagrams and tables of small simulated runs with their stored digests."""

import argparse
import sys
import textwrap

from tests.digests import runs

COMMAND = "roamcast test --digests"


def main() -> int:
    parser = argparse.ArgumentParser(prog=COMMAND, description=__doc__, allow_abbrev=False)
    parser.add_argument("--write", action="store_true", help="store the new digests")
    args = parser.parse_args()
    current = dict(runs.run_all())
    if args.write:
        runs.write_stored(current)
        print(f"wrote {runs.STORED}")
        return 0
    differences = list(runs.differences(runs.read_stored(), current))
    if not differences:
        print(f"digests: ok, {len(current)} cases")
        return 0
    print("digests: failed")
    for line in differences:
        print(" ", textwrap.shorten(line, 160, placeholder=" ..."))
    print(f"If the change is intended, `{COMMAND} --write` stores the new digests.")
    return 1


if __name__ == "__main__":
    sys.exit(main())
