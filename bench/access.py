"""Measures how much throughput the security features cost."""

import argparse

from encryption_cost import print_encryption_cost
from erasure_cost import print_erasure_cost
from token_cost import print_token_cost

FEATURES = {"tokens": print_token_cost, "encryption": print_encryption_cost, "erasure": print_erasure_cost}

if __name__ == "__main__":
    parser = argparse.ArgumentParser(prog="./dev bench access", description=__doc__)
    parser.add_argument("--only", choices=FEATURES, help="measure only this feature")
    parser.add_argument("--runs", type=int, default=10_000, help="runs in each measurement (default: %(default)s)")
    parser.add_argument("--rounds", type=int, default=5, help="measurements of each row (default: %(default)s)")
    options = parser.parse_args()
    for feature in [options.only] if options.only else FEATURES:
        FEATURES[feature](options.runs, options.rounds)
        print()
