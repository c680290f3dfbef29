"""Fetches prices from several shops concurrently. Only the requests that fail are retried."""

import asyncio

from flowfabric import App, AsyncTask, StepFailed

app = App("prices.db")
PRICES = {"north": 19, "south": 17, "west": 23}
requests: list[str] = []


async def ask(shop: str) -> int:
    """Stands in for an HTTP request, for example with httpx or aiohttp."""
    requests.append(shop)
    if shop == "south" and requests.count(shop) == 1:
        raise ConnectionError("try again")
    return PRICES[shop]  # raises KeyError for an unknown shop


@app.task(retries=2)
async def cheapest(task: AsyncTask, shops: list[str]) -> str:
    async def price(shop: str) -> tuple[int, str]:
        try:
            return await task.options(key=shop).step("ask", ask, shop), shop
        except StepFailed as failed:
            await task.log(shop, "was skipped:", failed.category)
            return 10**9, shop

    return min(await asyncio.gather(*(price(shop) for shop in shops)))[1]


if __name__ == "__main__":
    with app.worker():
        winner = cheapest.run(["north", "south", "west", "east"])
        print(winner, "is cheapest;", requests.count("north"), "request to north")
