"""An AI agent that calls tools, asks for approval before it spends money, and stops at its token budget."""

from dataclasses import dataclass
from itertools import count

from flowfabric import App, BudgetExceeded, Task

app = App("agent.db")


@dataclass
class Reply:
    text: str
    tokens: int
    tool: str = ""


def think(messages: list[str]) -> Reply:
    """Stands in for a language model. Replace it with a call to yours."""
    plan = [Reply("a red bicycle", 300, "search"), Reply("the first one, for 200", 300, "buy")]
    return plan[len(messages) - 1] if len(messages) <= len(plan) else Reply(f"Done: {messages[-1]}", 300)


def search(what: str) -> str:
    return f"found {what}"


def buy(what: str) -> str:
    return f"bought {what}"


@app.task(retries=3, budget={"tokens": 1000})
def agent(task: Task, goal: str) -> str:
    messages = [goal]
    for turn in count():
        this_turn = task.options(key=turn)  # the key lets each turn reuse the same step names
        reply = this_turn.step("think", think, messages)
        try:
            this_turn.charge("tokens", reply.tokens)
        except BudgetExceeded as exceeded:
            return f"stopped after {exceeded.used} tokens: {messages[-1]}"
        if not reply.tool:
            return reply.text
        if reply.tool == "buy" and not this_turn.approval("allow", f"Buy {reply.text}?", timeout="1d"):
            messages.append("not allowed")
        else:
            messages.append(this_turn.step(reply.tool, {"search": search, "buy": buy}[reply.tool], reply.text))
    raise AssertionError


if __name__ == "__main__":
    with app.worker():
        run = agent.submit("Find a bicycle for my daughter")
        run.approve("allow")  # or run `ff approve` in a shell
        print(run.result())
