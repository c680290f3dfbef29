"""Lets cases/actions.mjs use the fixtures of e2e/actions/cases.json.

usage: action_world.py PORT

Each input line is a JSON object with `given`, `meanwhile` or `state`. The output line is the state or the variables.
"""

import json
import os
import sys
from pathlib import Path

from e2e.support.action_world import World
from servers import FfServer

server = FfServer("", Path(os.devnull))  # only as a client of the running server
server.port = int(sys.argv[1])
for line in sys.stdin:
    step = json.loads(line)
    if "given" in step:
        world = World(server, step["given"])
    elif "meanwhile" in step:
        getattr(world, step["meanwhile"])()
    print(json.dumps(world.state() if "state" in step else world.seen), flush=True)
