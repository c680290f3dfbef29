"""Measures how much throughput the security features cost."""

import argparse

import result_file
from encryption_cost import measure_encryption_cost
from erasure_cost import measure_erasure_cost
from figures import BLOCKS
from token_cost import measure_token_cost

FEATURES = {"tokens": measure_token_cost, "encryption": measure_encryption_cost, "erasure": measure_erasure_cost}

if __name__ == "__main__":
    parser = argparse.ArgumentParser(prog="./dev bench access", description=__doc__)
    parser.add_argument("--only", choices=FEATURES, help="measure only this feature")
    parser.add_argument("--runs", type=int, default=10_000, help="runs in each measurement (default: %(default)s)")
    parser.add_argument("--rounds", type=int, default=5, help="measurements of each row (default: %(default)s)")
    result_file.add_record_option(parser)
    options = parser.parse_args()
    if options.record and options.only:
        parser.error("--record replaces the whole published table, so omit --only")
    features = [options.only] if options.only else FEATURES
    rows = [row for feature in features for row in FEATURES[feature](options.runs, options.rounds)]
    print(BLOCKS["access"](rows))
    if options.record:
        result_file.record("access", rows, note=f"Pairs: {options.rounds}.")
