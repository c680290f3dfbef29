"""A fake model that chooses its response from the conversation, and helpers for the cases."""

import re

from flowfabric.langchain import FlowFabricMiddleware
from langchain.agents import create_agent
from langchain_core.language_models import BaseChatModel
from langchain_core.messages import AIMessage, AIMessageChunk
from langchain_core.outputs import ChatGeneration, ChatGenerationChunk, ChatResult
from three_ways import crash_once, record, run_three_ways

USAGE = {"input_tokens": 6, "output_tokens": 4, "total_tokens": 10}


class ScriptedModel(BaseChatModel):
    """After its last scripted turn, it responds with the texts that it has received."""

    turns: list | tuple = ()
    counts_tokens: bool = False

    @property
    def _llm_type(self):
        return "scripted"

    def bind_tools(self, tools, **options):
        return self

    def note_call(self):
        record("model")

    def respond(self, messages):
        turn = sum(message.type == "ai" for message in messages)
        response = self.turns[turn] if turn < len(self.turns) else "|".join(one.text for one in messages if one.text)
        if isinstance(response, Exception):
            raise response
        message = AIMessage(response) if isinstance(response, str) else response.model_copy(deep=True)
        for index, call in enumerate(message.tool_calls):
            call["id"] = f"call_{turn}_{index}"
        message.usage_metadata = USAGE if self.counts_tokens else None
        return message

    def _generate(self, messages, stop=None, run_manager=None, **options):
        self.note_call()
        return ChatResult(generations=[ChatGeneration(message=self.respond(messages))])

    def _stream(self, messages, stop=None, run_manager=None, **options):
        message = self.respond(messages)
        for word in re.findall(r"\S+ ?", message.text):
            yield ChatGenerationChunk(message=AIMessageChunk(word))
        crash_once()
        self.note_call()
        yield ChatGenerationChunk(message=AIMessageChunk("", tool_calls=message.tool_calls))


def calls(tool, *arguments, text=""):
    return AIMessage(text, tool_calls=[{"name": tool, "args": one, "id": None} for one in arguments or [{}]])


def refund(order: int) -> str:
    """Refunds an order."""
    record(f"refund {order}")
    return f"refunded {order}"


REFUND = calls("refund", {"order": 7})


def agent_with(*turns, tools=(refund,), middleware=(), inline_tools=(), **options):
    middleware = [*middleware, FlowFabricMiddleware(inline_tools=inline_tools)]
    return create_agent(ScriptedModel(turns=turns), list(tools), middleware=middleware, **options)


def prompt(text="Hi"):
    return {"messages": [{"role": "user", "content": text}]}


async def reply(agent, text="Hi", config=None, **options):
    return (await agent.ainvoke(prompt(text), config, **options))["messages"][-1].content


def converse(agent, **options):
    async def ask(task):
        try:
            return await reply(agent)
        except Exception as error:
            vars(error).pop("__notes__", None)  # LangGraph adds a random ID
            raise

    return run_three_ways(ask, **options)


def result_and_effects(outcome):
    return outcome.error or outcome.result, outcome.effects
