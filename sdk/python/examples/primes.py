"""CPU-bound work split into child runs. To use four cores, run: python -m flowfabric work primes:app --processes 4"""

from flowfabric import App, Task

app = App("primes.db")
CHUNK = 10_000


@app.task(retries=1, timeout="5m")
def count_primes(task: Task, first: int) -> int:
    return sum(all(n % d for d in range(2, int(n**0.5) + 1)) for n in range(max(first, 2), first + CHUNK))


@app.task()
def primes_below(task: Task, end: int) -> int:
    return sum(task.all("count", {first: count_primes.call(first) for first in range(0, end, CHUNK)}).values())


if __name__ == "__main__":
    with app.worker():
        print(primes_below.run(80_000), "primes")
