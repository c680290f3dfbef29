"""An engine on PostgreSQL sends fewer change hints only while no other process listens.

A hint looks for listeners in the same statement. After it has found one, the next hints omit that check.
"""

import contextlib
import itertools
import os
import pathlib
import re
import subprocess

from private_servers import Postgres, Server, run_cases, running, serving, until

TOOL = pathlib.Path(os.environ["SOURCE_DIR"], "tool/previous-release")
PREVIOUS = pathlib.Path(subprocess.check_output([TOOL], text=True).strip(), "build/release")
HAS_NEW_SESSIONS = "SELECT count(*) > 1 FROM pg_stat_activity WHERE backend_start > now() - interval '300ms'"


@contextlib.contextmanager
def logging_postgres(work):
    postgres = Postgres(work)
    postgres.command += ["--logging_collector=on", "--log_line_prefix=%n ", "--fsync=off"]
    with running(postgres):
        postgres.sql("CREATE ROLE sender LOGIN SUPERUSER; ALTER ROLE sender SET log_statement = 'all'")
        yield postgres, postgres.url.replace("app@", "sender@")


def send_hints(server, work, count):
    """Submits runs, and returns the time of each hint and whether it looked for listeners."""
    hints = []
    with max(work.glob("postgres-*/log/*")).open(errors="replace") as log:

        def submit():
            assert server.ask("POST", "/v1/runs", '{"task": "job"}')[0] == 200
            hints.extend(re.findall(r"^(\S+) LOG: +execute <unnamed>: SELECT pg_notify(.*)\n", log.read(), re.M))
            return len(hints) >= count

        log.seek(0, os.SEEK_END)
        until(submit)
    return [(float(time), "pg_stat_get_activity" in statement) for time, statement in hints]


def await_fewer_hints(server, work):
    def are_spaced():
        times, checks = zip(*send_hints(server, work, 8), strict=True)
        return all(checks) and all(later - earlier >= 0.049 for earlier, later in itertools.pairwise(times))

    until(are_spaced)


def idle_listeners_are_found(work):
    with logging_postgres(work) as (postgres, url):

        def await_plain_hints():
            until(lambda: postgres.sql(HAS_NEW_SESSIONS) == "f")
            send_hints(server, work, 30)
            until(lambda: sum(checks for _, checks in send_hints(server, work, 8)) < 8)

        old = Server(postgres.url, work / "previous.log")
        old.start(str(PREVIOUS / "ff-server"), str(PREVIOUS))
        with contextlib.ExitStack() as stopping:
            stopping.callback(old.stop)
            until(old.ready)
            with serving(url, work) as server:
                await_plain_hints()
                stopping.close()
                await_fewer_hints(server, work)
                with serving(postgres.url, work):
                    await_plain_hints()


def hints_continue_if_the_check_is_forbidden(work):
    with logging_postgres(work) as (postgres, url):
        postgres.sql("ALTER ROLE sender NOSUPERUSER; GRANT CREATE ON DATABASE postgres TO sender")
        postgres.sql("REVOKE EXECUTE ON FUNCTION pg_stat_get_activity FROM PUBLIC")
        with serving(url, work) as server:
            assert not any(checks for _, checks in send_hints(server, work, 5)[1:])


run_cases([idle_listeners_are_found, hints_continue_if_the_check_is_forbidden])
