"""What a user of the generated Python client writes: submits to the server whose URL is given, checks the answers."""

import sys

from flow_fabric_client import Client
from flow_fabric_client.api.operations import submit
from flow_fabric_client.api.runs import get_run, submit_run
from flow_fabric_client.models import FfSubmitArgs, PublicState, Run, SubmitResponse200, SubmitRun

client = Client(base_url=sys.argv[1])
run = submit_run.sync(client=client, body=SubmitRun(task="echo", input_={"photo": 7}, wait="20s"))
assert isinstance(run, Run), run
assert run.state is PublicState.COMPLETED and run.result == {"photo": 7}, run
again = get_run.sync(run.id, client=client)
assert isinstance(again, Run) and again.input_ == {"photo": 7}, again

answer = submit.sync(client=client, body=FfSubmitArgs(lane_id="other"))
assert isinstance(answer, SubmitResponse200) and answer.created, answer
state: PublicState = answer.created.public_state
assert state is PublicState.WAITING
