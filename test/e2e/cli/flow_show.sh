#!/bin/sh
# ff flow show pages through a flow's runs, even with unrelated runs between them, and handles a chain of any length.
. "$SOURCE_DIR/test/e2e/lib.inc"
export FF_URL=sqlite:flows.db
chain=11111111-1111-4111-8111-111111111111

python3 -c 'import json
members = [{"name": f"s{i}", "lane_id": "l", "execution_kind": f"kind{i}"} for i in range(600)]
edges = [{"upstream": f"s{i}", "downstream": f"s{i + 1}"} for i in range(599)]
print(json.dumps({"flow_id": "'$chain'", "flow_kind": "k", "namespace": "n", "members": members, "edges": edges}))' >graph.json
expect 0 call create_flow_graph - <graph.json

# shown: each member once, the last below all others
shown() {
  expect 0 flow show $chain -o json
  python3 -c 'import json
steps = json.load(open("out"))["steps"]
ids = [s["execution_id"] for s in steps]
assert len(ids) == 600 and len(set(ids)) == 600, len(ids)
assert [s["level"] for s in steps] == list(range(600)), "levels"
json.dump(ids, open("ids", "w"))' || fail 'not the flow as it is'
}
shown

# twenty unrelated runs after each of the flow's first runs
python3 -c 'import json
def behind(id, n):
    head, tail = id.rsplit("-", 1)
    return f"{head}-{(int(tail, 16) + n) % 2**48:012x}"
ids = json.load(open("ids"))
taken = set(ids)
others = {behind(id, n) for id in ids[:20] for n in range(1, 21)} - taken
print(json.dumps({"items": [{"execution_id": id, "lane_id": "l", "execution_kind": "other"} for id in sorted(others)]}))' >others.json
expect 0 call create_executions - <others.json
shown
hasnt out '"other"'
echo 'flow_show: ok'
