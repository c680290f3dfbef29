import * as Sentry from "@sentry/node";
import { App } from "flowfabric";

Sentry.init({
  dsn: process.env.SENTRY_DSN,
  integrations: (all) => all.filter(({ name }) => name !== "Dedupe"),
  sendClientReports: false,
  spotlight: false,
});

export const app = new App("app.db");

function pay(task, user) {
  Sentry.setUser({ id: user });
  return task.step("charge", async () => {
    await new Promise((resolve) => setTimeout(resolve, 100));
    throw new RangeError("declined");
  });
}

const sharedError = new TypeError("the same object every time");

app.task("pay", { retries: 1, backoff: [0] }, pay);
app.task("isolated", { isolation: "process" }, pay);
app.task("caught", (task) => pay(task, "caught").catch(() => undefined));
app.task("shared", () => Promise.reject(sharedError));
app.task("own", () => {
  const error = new SyntaxError("the task reports this itself");
  Sentry.captureException(error);
  throw error;
});
app.task("hook", pay);
app.onFailure(({ task, final, error }) => task === "hook" && final && Sentry.captureException(error));
