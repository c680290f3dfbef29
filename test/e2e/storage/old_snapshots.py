"""While PostgreSQL holds an old snapshot, claims take the runs that a plain query would, at a constant cost.

Several engines play a random history, also after events that change the database's transaction IDs.
"""

import contextlib
import os
import random
import re
import subprocess
import uuid
from concurrent.futures import ThreadPoolExecutor

from distance.client import LEASE_MS, Client, Worker
from distance.proxy import Proxy
from servers import PgBouncer, Postgres, dev_server, program, run_cases, running, until

SEED = int(os.environ.get("FF_SEED", "1"))
STEPS = 1500 if os.environ.get("FF_SOAK") else 100
SETTINGS = "--shared_preload_libraries=pg_stat_statements", "--wal_level=logical", "--autovacuum=off"
ROLES = "first", "second", "late"  # one for each engine
SET_UP = "CREATE EXTENSION pg_stat_statements;" + "".join(f"CREATE ROLE {role} SUPERUSER LOGIN;" for role in ROLES)
READY = "FROM flowfabric.execution WHERE execution_kind = 'mail' AND eligibility_state = 1"
PLAIN_CLAIM = f"SELECT id, priority, created_at {READY} ORDER BY priority DESC, created_at, id"
# Holds the commits of the engine `late` while another session has lock 1, and fails them while it has lock 2.
GATE = """
CREATE OR REPLACE FUNCTION public.gate() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN
  PERFORM pg_advisory_xact_lock_shared(1);
  IF NOT pg_try_advisory_xact_lock_shared(2) THEN RAISE check_violation; END IF;
  RETURN NULL;
END$$;
"""
TRIGGER = """
CREATE CONSTRAINT TRIGGER gate AFTER INSERT ON flowfabric.execution DEFERRABLE INITIALLY DEFERRED FOR EACH ROW
  WHEN (current_user = 'late' AND NEW.key_mark IS NOT NULL) EXECUTE FUNCTION public.gate()
"""


class Session:
    """A connection that keeps its transaction and its locks between statements."""

    def __init__(self, url):
        command, pipe = [program("psql"), "-XAtq", "-v", "ON_ERROR_STOP=1", url], subprocess.PIPE
        self.process = subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True)

    def sql(self, statements):
        print(f"{statements};\n\\echo done", file=self.process.stdin, flush=True)
        rows = []
        while (line := self.process.stdout.readline()) != "done\n":
            assert line, statements
            rows.append(line.strip())
        return rows

    def close(self):
        self.process.communicate()


def session_on(postgres):
    return contextlib.closing(Session(postgres.url))


class Deployment:
    """Three engines, which reach the database through a proxy. The second also uses a transaction pooler."""

    def __init__(self, stack, work, scans_submissions="first"):
        self.postgres = stack.enter_context(running(Postgres(work, *SETTINGS)))
        self.postgres.sql(SET_UP)
        self.proxy = stack.enter_context(contextlib.closing(Proxy(self.postgres.port)))
        pooler = PgBouncer(work, self.proxy.port, "pool_mode = transaction\nserver_login_retry = 1")
        (pooler.folder / "users").write_text('"second" ""\n')
        stack.enter_context(running(pooler))
        self.servers = []
        for role in ROLES:
            url = f"postgres://{role}@127.0.0.1:{(pooler if role == 'second' else self.proxy).port}/postgres"
            server = dev_server(url, work / f"{role}.log")
            if role != scans_submissions:  # the loser of a race for a submission locks the run, so claims skip it
                server.environment["FF_SUBMISSIONS_INTERVAL_S"] = "0"
            self.servers.append(stack.enter_context(running(server)))
        self.postgres.sql(GATE + TRIGGER)

    def switch_to(self, postgres):
        self.proxy.redirect(postgres.port)
        self.postgres = postgres
        for server in self.servers:
            until(lambda server=server: server.ask("POST", "/v1/runs", '{"task": "other"}')[0] < 300)

    @contextlib.contextmanager
    def old_snapshot(self):
        """Returns when every engine scans windows."""

        def all_use_windows():
            for worker in workers:
                worker.claim(wait_ms=0)
            users = "SELECT count(DISTINCT userid) FROM pg_stat_statements WHERE query LIKE '%unseen(low,high)%'"
            return self.postgres.sql(users) == str(len(ROLES))

        with session_on(self.postgres) as report:
            report.sql("SELECT pg_stat_statements_reset(); BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
            workers = [Worker(server.port) for server in self.servers]
            for worker in workers:  # an engine counts updates from its next check, which 2,000 jobs make due
                complete_jobs(worker, 2000)
            until(lambda: complete_jobs(workers[0], 200) or all_use_windows(), timeout_s=600)
            yield

    def missed_runs(self):
        warning = r"missed the (?:ready run|submission) (\S+)"
        return [run for server in self.servers for run in re.findall(warning, server.output())]


def complete_jobs(worker, count):
    for done in range(0, count, 1000):
        left = len(worker.submit_many(min(1000, count - done)))
        while left:
            leases = worker.claim(left)
            worker.send("finish", leases)
            left -= len(leases)


def claim_mail(server, count, wait_ms=0):
    fields = {"worker": "w", "request_id": uuid.uuid4().hex, "max": count, "lease_ms": LEASE_MS, "wait_ms": wait_ms}
    with contextlib.closing(Client(server.port)) as client:
        response = client.request("/v1/worker/claim", {**fields, "queues": ["mail"], "tasks": ["mail"]})
    return [run["run"] for run in response["runs"]]


def submit_mail(server, **fields):
    with contextlib.closing(Client(server.port)) as client:
        return client.request("/v1/runs", {"task": "mail", "queue": "mail", **fields})["id"]


class History:
    def __init__(self, deployment, database, application):
        self.servers, self.database, self.application = deployment.servers, database, application
        self.random = random.Random(SEED)
        self.delayed = []
        self.claimed = 0
        application.sql("BEGIN")

    def any_server(self):
        return self.random.choice(self.servers[:2])

    def submit(self):
        for _ in range(self.random.randint(1, 3)):
            submit_mail(self.any_server(), priority=self.random.choice([0, 0, 0, 1, 5]))

    def submit_delayed(self):
        self.delayed.append(submit_mail(self.any_server(), delay="1h"))

    def start_delayed(self):
        if self.delayed:
            run = self.delayed.pop(self.random.randrange(len(self.delayed)))
            assert self.any_server().ask("POST", f"/v1/runs/{run}/edit", '{"delay": "0s"}')[0] == 200

    def change_priority(self):
        if runs := self.database.sql(f"SELECT partition || '.' || id {READY} ORDER BY created_at, id"):
            run, priority = self.random.choice(runs), self.random.randrange(7)
            self.any_server().call("change_priority", execution_id=run, new_priority=priority)

    def submit_in_sql(self):
        priority = self.random.randrange(3)
        self.application.sql(f"SELECT flowfabric.submit('mail', lane => 'mail', priority => {priority})")

    def end_transaction(self):
        self.application.sql(self.random.choice(["COMMIT", "COMMIT", "ROLLBACK"]) + "; BEGIN")
        until(lambda: self.database.sql("SELECT count(*) FROM flowfabric.submission") == ["0"])

    def claim(self, server=None, count=0):
        """Compares ranks, because the engine sorts the SQL submissions of one millisecond by their own times."""
        count = count or self.random.randint(1, 4)
        ranks = dict(row.split("|", 1) for row in self.database.sql(PLAIN_CLAIM))
        claimed = [run[-36:] for run in claim_mail(server or self.random.choice(self.servers), count)]
        assert [ranks[run] for run in claimed] == list(ranks.values())[:count], (SEED, claimed, ranks)
        self.claimed += len(claimed)

    def commit_late(self):
        """The other engines claim newer runs while an engine's commit waits."""
        rolls_back = self.random.random() < 0.3
        self.database.sql("SELECT pg_advisory_lock(1)" + ", pg_advisory_lock(2)" * rolls_back)
        with ThreadPoolExecutor(1) as pool:
            body = f'{{"task": "mail", "queue": "mail", "key": "{uuid.uuid4()}"}}'
            response = pool.submit(self.servers[-1].ask, "POST", "/v1/runs", body)
            until(lambda: self.database.sql("SELECT count(*) FROM pg_locks WHERE objid = 1 AND NOT granted") == ["1"])
            try:
                for server in self.servers[:2]:
                    submit_mail(server)
                    self.claim(server, self.random.choice([1, 50]))
            finally:
                self.database.sql("SELECT pg_advisory_unlock(1)")
            assert (response.result()[0] >= 300) == rolls_back
        self.database.sql("SELECT pg_advisory_unlock_all()")

    def play(self):
        actions = [self.submit, self.claim] * 4 + [self.submit_delayed, self.start_delayed, self.change_priority]
        actions += [self.submit_in_sql, self.end_transaction, self.commit_late]
        for action in actions + self.random.choices(actions, k=STEPS):
            action()
        for _ in range(5):  # these runs keep their stamps in a copy of the database
            self.submit()
        assert self.claimed > STEPS / 4


def play_history(deployment):
    with session_on(deployment.postgres) as database, session_on(deployment.postgres) as application:
        History(deployment, database, application).play()
    assert not deployment.missed_runs()


def promote_old_standby(stack, work, deployment):
    """The standby lacks the transactions of the first history, so the next history uses their IDs again."""

    def copy_primary(standby):
        standby.run_tool("pg_basebackup", "-d", deployment.postgres.url, "-D", "data", "-c", "fast", "--no-sync")
        (standby.data / "standby.signal").touch()

    standby = stack.enter_context(running(Postgres(work, *SETTINGS, create=copy_primary)))
    with deployment.old_snapshot():
        play_history(deployment)
        assert standby.sql("SELECT pg_promote()") == "t"
        deployment.switch_to(standby)


def start_other_cluster(stack, work, deployment, *dump_options):
    target = stack.enter_context(running(Postgres(work, *SETTINGS, create=Postgres.run_initdb)))
    dump = [program("pg_dump"), "--schema=flowfabric", *dump_options, deployment.postgres.url]
    target.sql(f"BEGIN; {SET_UP} {GATE} {subprocess.check_output(dump, text=True)} COMMIT")
    return target


def restore_dump(stack, work, deployment):
    """The restored stamps are ahead of the new cluster's transaction IDs."""
    target = start_other_cluster(stack, work, deployment)
    ahead = f"SELECT count(*) > 0 {READY} AND ready_stamp > pg_current_xact_id()"
    assert target.sql(ahead) == "t"
    deployment.switch_to(target)


def move_to_logical_replica(stack, work, deployment):
    """The replicated stamps are behind the new cluster's transaction IDs."""
    source, target = deployment.postgres, start_other_cluster(stack, work, deployment, "--schema-only")
    use_ids = "DO $$BEGIN FOR i IN 1..20000 LOOP PERFORM pg_current_xact_id(); COMMIT; END LOOP; END$$"
    target.sql(f"SET synchronous_commit = off; {use_ids}")
    source.sql("CREATE PUBLICATION everything FOR ALL TABLES")
    target.sql("ALTER SYSTEM SET wal_retrieve_retry_interval = 10; SELECT pg_reload_conf()")
    target.sql(f"CREATE SUBSCRIPTION everything CONNECTION '{source.url}' PUBLICATION everything")
    until(lambda: target.sql("SELECT bool_and(srsubstate = 'r') FROM pg_subscription_rel") == "t", timeout_s=600)
    submit_mail(deployment.servers[0], priority=9)
    until(lambda: target.sql(PLAIN_CLAIM) == source.sql(PLAIN_CLAIM))
    target.sql("DROP SUBSCRIPTION everything")
    deployment.switch_to(target)


def claims_match_the_plain_query(work):
    with contextlib.ExitStack() as stack:
        deployment = Deployment(stack, work)
        for change in promote_old_standby, restore_dump, move_to_logical_replica:
            change(stack, work, deployment)
            with deployment.old_snapshot():
                play_history(deployment)
    print(f"cases: {4 * STEPS} tried, 0 failed")


def buffers_of_a_job(postgres, worker):
    return buffers_of(postgres, lambda: complete_jobs(worker, 1))


def buffers_of(postgres, action):
    """The minimum leaves out background work."""
    total = "SELECT sum(shared_blks_hit + shared_blks_read) FROM pg_stat_statements WHERE userid <> 'app'::regrole"
    counts = []
    for _ in range(10):
        before = int(postgres.sql(total))
        action()
        counts.append(int(postgres.sql(total)) - before)
    return min(counts)


def cost_is_flat_and_a_search_finds_missed_runs(work):
    with contextlib.ExitStack() as stack:
        deployment = Deployment(stack, work)
        server, postgres = deployment.servers[0], deployment.postgres
        usual = buffers_of_a_job(postgres, Worker(server.port))
        hidden = submit_mail(server, delay="1h")
        with deployment.old_snapshot():
            assert buffers_of_a_job(postgres, Worker(server.port)) < 3 * usual
            # Like a program that writes to the table, this leaves the run's stamp unchanged.
            shown = submit_mail(server)
            fields = "eligibility_state, blocking_reason, wait_status, delay_until, next_due_at"
            postgres.sql(
                f"UPDATE flowfabric.execution SET ({fields}) = (SELECT {fields} {READY}) WHERE id = '{hidden[-36:]}'"
            )
            # This submission is due long before its transaction began.
            hidden_row = postgres.sql(
                "BEGIN; SELECT flowfabric.submit('other'); UPDATE flowfabric.submission SET due_at = 1; COMMIT"
            )
            claimed = claim_mail(server, 2)
            assert shown in claimed
            until(lambda: claimed.extend(claim_mail(server, 1, wait_ms=20_000)) or hidden in claimed, timeout_s=600)
            until(lambda: postgres.sql("SELECT count(*) FROM flowfabric.submission") == "0", timeout_s=600)
            assert sorted(run[-36:] for run in deployment.missed_runs()) == sorted([hidden[-36:], hidden_row[-36:]])
            with contextlib.closing(Client(server.port)) as client:
                age = r"^ff_store_snapshot_age_seconds (\S+)"
                until(lambda: any(float(s) > 30 for s in re.findall(age, client.request("/metrics"), re.MULTILINE)))
                (incident,) = (i for i in client.request("/v1/overview")["incidents"] if i["cause"] == "old_snapshot")
                assert incident["oldest_ms"] > 30_000
        until(lambda: all(i["cause"] != "old_snapshot" for i in server.ask("GET", "/v1/overview")[1]["incidents"]))


def complete_ready_jobs(worker, count):
    while count:
        leases = worker.claim(min(count, 1000), wait_ms=20_000)
        worker.send("finish", leases)
        count -= len(leases)


def assert_flat_cost(postgres, action, usual):
    """The cost falls when the engine's polls have passed the recent dead entries."""
    until(lambda: buffers_of(postgres, action) < 3 * usual, timeout_s=30)


def submissions_cost_the_same(deployment, worker):
    """One transaction stays open meanwhile, so its submission commits far below the floor."""

    def submit_in_sql(count=1):
        deployment.postgres.sql(f"SELECT flowfabric.submit('job', lane => 'job') FROM generate_series(1, {count})")
        complete_ready_jobs(worker, count)

    with session_on(deployment.postgres) as application:
        application.sql("BEGIN; SAVEPOINT inner_block; SELECT flowfabric.submit('job', lane => 'job')")
        usual = buffers_of(deployment.postgres, submit_in_sql)
        submit_in_sql(5000)
        deployment.postgres.sql("ANALYZE flowfabric.submission")  # the planner now expects an empty table
        assert_flat_cost(deployment.postgres, submit_in_sql, usual)
        application.sql("COMMIT")
        complete_ready_jobs(worker, 1)


def timers_cost_the_same(deployment, worker):
    """The long delay ends beyond the reach of the scans and polls that run when it starts."""

    def delay_job(delay="20ms"):
        worker.request("/v1/runs", {"task": "job", "delay": delay})
        complete_ready_jobs(worker, 1)

    usual = buffers_of(deployment.postgres, delay_job)
    for batch in range(6):
        runs = [{"task": "job", "key": f"{batch}-{n}", "unique_until": "finished"} for n in range(1000)]
        worker.request("/v1/runs/batch", {"runs": runs})
        leases = worker.claim(len(runs))
        worker.send("wait", leases, name="paid", signal="paid", duration_ms=86_400_000)
        worker.send("suspend", leases, after=0)
        worker.request("/v1/runs/batch", {"runs": [run | {"signal": {"name": "paid"}} for run in runs]})
        complete_ready_jobs(worker, len(runs))
    assert_flat_cost(deployment.postgres, delay_job, usual)
    worker.request("/v1/runs", {"task": "job", "delay": "4s"})
    delay_job()
    complete_ready_jobs(worker, 1)


def reused_key_costs_the_same(deployment, worker):
    def reuse_key():
        worker.request("/v1/runs", {"task": "job", "key": "reused", "unique_until": "finished"})
        complete_ready_jobs(worker, 1)

    usual = buffers_of(deployment.postgres, reuse_key)
    for _ in range(1000):
        reuse_key()
    assert_flat_cost(deployment.postgres, reuse_key, usual)


def cost_of_other_jobs_is_flat(work):
    with contextlib.ExitStack() as stack:
        deployment = Deployment(stack, work, scans_submissions="second")
        with deployment.old_snapshot():
            worker = Worker(deployment.servers[0].port)
            timers_cost_the_same(deployment, worker)
            submissions_cost_the_same(deployment, worker)
            reused_key_costs_the_same(deployment, worker)
        assert not deployment.missed_runs()


if __name__ == "__main__":
    run_cases([claims_match_the_plain_query, cost_is_flat_and_a_search_finds_missed_runs, cost_of_other_jobs_is_flat])
