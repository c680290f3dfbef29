"""Reads a caller's bytecode to find out whether it uses a call's result only as a condition.

An unknown instruction counts as another use, so a new Python version cannot make correct code fail.
"""

import dis
from types import CodeType, FrameType
from typing import NamedTuple

MAX_CALLERS = 3
TRUTH_TESTS = ("POP_JUMP_", "TO_BOOL", "UNARY_NOT")  # each of them discards its operand
PADDING = ("EXTENDED_ARG", "NOP")


class CallSite(NamedTuple):
    code: CodeType
    offset: int


def call_sites(frame: FrameType | None) -> list[CallSite]:
    """The calls that `frame` and its nearest callers are executing."""
    sites: list[CallSite] = []
    while frame and len(sites) < MAX_CALLERS:
        sites.append(CallSite(frame.f_code, frame.f_lasti))
        frame = frame.f_back
    return sites


def is_only_tested(sites: list[CallSite]) -> bool:
    """Follows the result through `return` statements and into one local variable."""
    for code, offset in sites:
        instructions = [one for one in dis.get_instructions(code) if one.opname not in PADDING]
        use = next_instruction(instructions, offset)
        if use.opname == "STORE_FAST":
            loads = [one for one in instructions if may_load(one, use.argval)]
            return all(
                load.argval == use.argval and is_truth_test(next_instruction(instructions, load.offset))
                for load in loads
            )
        if use.opname != "RETURN_VALUE":
            return is_truth_test(use)
    return False


def next_instruction(instructions: list[dis.Instruction], offset: int) -> dis.Instruction:
    following = next((one for one in instructions if one.offset > offset), instructions[-1])
    return next_instruction(instructions, following.argval - 1) if following.opname == "JUMP_FORWARD" else following


def may_load(instruction: dis.Instruction, variable: str) -> bool:
    names = instruction.argval if isinstance(instruction.argval, tuple) else (instruction.argval,)
    return instruction.opcode in dis.haslocal and instruction.opname != "STORE_FAST" and variable in names


def is_truth_test(instruction: dis.Instruction) -> bool:
    return instruction.opname.startswith(TRUTH_TESTS)
