"""Fan-out and fan-in over 1,000 files. Each file is a child run on any worker, and the parent adds up the results."""

import tempfile
from pathlib import Path

from flowfabric import App, Task

app = App("pipeline.db")


@app.task(retries=3)
def count_words(task: Task, file: Path) -> int:
    return len(file.read_text().split())


@app.task()
def count_all(task: Task, folder: Path) -> int:
    files = task.step("list", list_files, folder)  # saved, so files added later are ignored
    counts = task.all("count", {file.name: count_words.call(file) for file in files})
    return sum(counts.values())


def list_files(folder: Path) -> list[Path]:
    return sorted(folder.glob("*.txt"))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as name, app.worker():
        for i in range(1000):
            Path(name, f"{i}.txt").write_text("a few words " * (i % 5))
        print(count_all.run(Path(name)), "words")
