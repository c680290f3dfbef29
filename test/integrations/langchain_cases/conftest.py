"""LangChain imports some modules on first use. Import them once, instead of in every forked worker."""

import asyncio
import gc

from langchain.agents import create_agent
from langchain_core.language_models import FakeListChatModel

asyncio.run(create_agent(FakeListChatModel(responses=["Hello."])).ainvoke({"messages": ["Hi"]}))
gc.freeze()  # a collection in a worker would copy the whole heap
