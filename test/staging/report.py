"""Prints the ledger's timings, which never fail the test, and the verdict."""

import collections
import itertools

from . import audit

MAX_MESSAGES = 10  # for each check


def print_row(label, *cells):
    print(f"{label:<24}" + "".join(f"{cell:>19}" for cell in cells))


def print_latencies(entries):
    samples = collections.defaultdict(list)
    for call in entries["latency"]:
        samples[call.name].append(1000 * (call.at - call.began))
    print_row("Latency", "calls", "p50, ms", "p99, ms", "max, ms")
    for name, values in samples.items():
        values.sort()
        print_row(name, len(values), *(round(values[round(rank * (len(values) - 1))]) for rank in (0.5, 0.99, 1)))


def print_phases(entries):
    """A stall is a time in which no pod finished a step that was accepted."""
    progress = sorted(execution.at for execution in audit.list_accepted(entries))
    submits = [call for call in entries["latency"] if call.name == "submit"]
    stalls = []
    print_row("Phase", "until recovery, s", "longest stall, s", "slowest submit, s")
    for phase in entries["phase"]:
        times = [phase.began, *(at for at in progress if phase.began < at < phase.at), phase.at]
        stall = max(later - earlier for earlier, later in itertools.pairwise(times))
        slowest = max((call.at - call.began for call in submits if phase.began < call.began < phase.at), default=0)
        print_row(phase.name, *(f"{seconds:.2f}" for seconds in (phase.at - phase.began, stall, slowest)))
        stalls.append((stall, phase.name))
    if stalls:
        print("Longest stall: {:.2f} s ({})".format(*max(stalls)))


def print_outages(entries):
    print_row("Healthy shards", "first runs, s", "runs/s before", "runs/s during", "ratio (goal: 80%)")
    for one in entries["outage"]:
        figures = (f"{number:.2f}" for number in (one.first_s, one.before, one.during))
        print_row(one.name, *figures, f"{one.during / one.before:.0%}")
    for one in entries["promotion"]:
        print(f"{one.name}: calls worked {one.at - one.began:.2f} s after the promotion (goal: 5 s)")


def print_totals(entries):
    accepted = audit.list_accepted(entries)
    runs, steps = {one.key for one in accepted}, {(one.key, one.step) for one in accepted}
    print(f"{len(runs)} runs, {len(steps)} steps, {len(entries['stream'])} streams")
    print(f"Executions that were not accepted: {len(entries['execution']) - len(accepted)}")
    print(f"Accepted executions that were repeated: {len(accepted) - len(steps)}")
    peaks = sorted(audit.find_peak_usage(entries).items())
    print("Most slots in use:", ", ".join(f"{limit}={len(holders)}" for limit, holders in peaks))
    for idle in entries["idle"]:
        print(f"Servers' statements a second: {idle.before:.0f}, and {idle.after:.0f} with {idle.clients} more clients")


def print_report(entries):
    """Returns whether every check has passed."""
    for print_section in print_latencies, print_phases, *([print_outages] if entries["outage"] else []), print_totals:
        print()
        print_section(entries)
    return print_verdict(entries, audit.CHECKS)


def print_verdict(entries, checks):
    print()
    violations = {check.__doc__: list(check(entries)) for check in checks}
    for guarantee, messages in violations.items():
        print(f"FAILED  {guarantee} ({len(messages)})" if messages else f"ok      {guarantee}")
        for message in messages[:MAX_MESSAGES]:
            print(f"          {message}")
    return not any(violations.values())
