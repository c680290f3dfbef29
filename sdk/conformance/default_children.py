"""The rules for a list of children that differs in a replay: each input gets its own child, and no failure is lost."""

from saga_generator import Block, Node
from saga_play import Play, branches_of, effect, expect, group, row, signal


def failing_b(name: str) -> Block:
    return [effect(name, failures=int(name == "b"))]


async def change_while_waiting(play: Play, children: Node, branches: list[Block]) -> None:
    """Child "b" finishes after the change, and the run is replayed once more after that."""
    await play.submit(effect("book"), children, signal("done"), holding=["b"])
    await play.records("start", "b")
    await play.reaches("awaiting_children")
    play.change(children, branches=branches)
    play.release("b")


async def check_change(play: Play, before: str, after: str, started: str) -> None:
    await change_while_waiting(play, children := group(branches_of(*before)), branches_of(*after))
    await play.resume("done")
    await play.ends("completed", "book", *started)
    expect(play.results(children)[-2:], [list(after)] * 2)


@row("_all")
async def reordered_inputs_get_their_own_results(play: Play) -> None:
    await check_change(play, "abc", "cab", started="abc")


@row("_all")
async def equal_inputs_get_a_child_each(play: Play) -> None:
    await check_change(play, "aab", "baa", started="aab")


@row("_all")
async def a_grown_list_starts_only_its_new_inputs(play: Play) -> None:
    await check_change(play, "ab", "cabd", started="abcd")


@row("_all")
async def a_shrunken_list_returns_only_its_own_results(play: Play) -> None:
    await check_change(play, "abc", "c", started="abc")


@row("_all", each=("emptied", "shrunken"))
async def the_failure_of_an_omitted_child_is_raised(play: Play, change: str) -> None:
    remaining = branches_of("a") if change == "shrunken" else []
    await change_while_waiting(play, group(branches_of(*"ab", inner=failing_b)), remaining)
    await play.reaches("failed")
    expect((await play.describe())["step"]["key"], "1")


@row("_all")
async def an_input_that_replaces_a_started_child_fails_the_run(play: Play) -> None:
    await change_while_waiting(play, group(branches_of(*"ab")), branches_of(*"ac"))
    await play.ends("failed", "book", "a", "b")


@row("_all")
async def a_list_that_shrinks_while_its_window_moves_starts_each_input_once(play: Play) -> None:
    await play.submit(children := group(branches_of(*"abcd"), concurrency=2), signal("done"), holding=list("abcd"))
    await play.records("start", "a", "b")
    for finished, remaining in ("a", "bcd"), ("b", "cd"):
        await play.reaches("awaiting_children")
        play.change(children, branches=branches_of(*remaining))
        play.release(finished)
        await play.records("start", remaining[1])
    await play.reaches("awaiting_children")
    play.release("c")
    play.release("d")
    await play.resume("done")
    await play.ends("completed", *"abcd")
    expect(play.results(children)[-1], ["c", "d"])


@row("_all", each=("cba", "b", "ac", ""))
async def a_retry_resumes_the_failed_child_with_the_inputs(play: Play, names: str) -> None:
    await play.submit(children := group(branches_of(*"abc", inner=failing_b)))
    await play.reaches("failed")
    play.change(children, branches=branches_of(*names, inner=failing_b))
    await play.post("retry", {})
    await play.ends("completed", *"abbc")
    expect(play.results(children)[-1], list(names))


@row("_all")
async def a_retry_starts_a_corrected_input_instead_of_the_failed_child(play: Play) -> None:
    await play.submit(children := group(branches_of(*"ab", inner=failing_b)))
    await play.reaches("failed")
    play.change(children, branches=branches_of(*"ac"))
    await play.post("retry", {})
    await play.ends("completed", *"abc")
    expect(play.results(children)[-1], ["a", "c"])


@row("_all")
async def a_parent_counts_its_finished_children(play: Play) -> None:
    async def has_counts(finished: int) -> bool:
        [listed] = (await play.stage.request(f"runs?key={play.program}"))["runs"]
        counts = {(run.get("child_count"), run.get("finished_child_count")) for run in (listed, await play.describe())}
        return counts == {(3, finished)}

    await play.submit(group(branches_of(*"abc")), holding=["b", "c"], key=play.program)
    await play.until("one finished child", lambda: has_counts(1))
    play.release("b")
    await play.until("two finished children", lambda: has_counts(2))
    play.release("c")
    await play.until("three finished children", lambda: has_counts(3))
