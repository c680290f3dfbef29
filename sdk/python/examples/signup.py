"""A signup that asks the user to confirm, sends a reminder after three days, and gives up after ten."""

from flowfabric import App, Task, TestApp

app = App("users.db")


def mail(address: str, text: str) -> None:
    print(f"to {address}: {text}")


@app.task(retries=5)
def signup(task: Task, address: str) -> bool:
    task.step("ask", mail, address, "please confirm")
    for name, timeout, text in (("first", "3d", "do you still want to join?"), ("second", "7d", "goodbye")):
        try:
            task.options(key=name).signal("confirmed", timeout=timeout)
        except TimeoutError:
            task.options(key=name).step("remind", mail, address, text)
        else:
            task.step("welcome", mail, address, "welcome!")
            return True
    return False


if __name__ == "__main__":
    with TestApp(app) as test:
        ann, bob = signup.submit("ann@example.org"), signup.submit("bob@example.org")
        test.advance(days=4)
        ann.signal("confirmed")
        test.advance(days=10)
        print(ann.result(), bob.result())
