// A Hono service that writes a report in the background and streams it to a page. Reloading the page loses nothing.
// Run it with `node service.ts`, and open http://127.0.0.1:3000.

import { setTimeout } from "node:timers/promises";
import { serve } from "@hono/node-server";
import { App } from "flowfabric";
import { Hono } from "hono";
import { streamSSE } from "hono/streaming";

export const app = new App(process.env.STORE ?? "reports.db");

const report = app.task("report", { retries: 3 }, async (task, topic: string) => {
  for (const section of ["Summary", "Findings", "Outlook"]) {
    await task.step(section, async () => {
      await setTimeout(100);
      task.emit(`${section} on ${topic}`);
    });
  }
});

const PAGE = `<!doctype html><title>Reports</title>
<form method="post" action="/reports"><label>Topic <input name="topic" required></label> <button>Write</button></form>
<ol></ol>
<script>
  const id = new URLSearchParams(location.search).get("run");
  if (id) {
    const events = new EventSource("/reports/" + encodeURIComponent(id));
    const list = document.querySelector("ol");
    events.addEventListener("end", () => events.close());
    events.onmessage = ({ data }) => {
      const event = JSON.parse(data);
      if (!event.reset) list.append(Object.assign(document.createElement("li"), { id: event.id, innerText: event.value }));
      else for (const item of [...list.children]) if (Number(item.id) >= event.discardFrom) item.remove();
    };
  }
</script>`;

export const web = new Hono()
  .get("/", (context) => context.html(PAGE))
  .post("/reports", async (context) => {
    const { topic } = await context.req.parseBody();
    if (typeof topic !== "string") return context.text("The topic is missing.", 400);
    return context.redirect(`/?run=${(await report.submit(topic)).id}`, 303);
  })
  .get("/reports/:id", async (context) => {
    const run = await report.find(context.req.param("id"));
    if (!run) return context.notFound();
    const after = Number(context.req.header("Last-Event-ID")) || 0;
    return streamSSE(context, async (response) => {
      for await (const event of run.stream({ after, signal: context.req.raw.signal })) {
        await response.writeSSE({ id: String(event.id), data: JSON.stringify(event) });
      }
      await response.writeSSE({ event: "end", data: "{}" });
    });
  });

if (process.argv[1] === import.meta.filename) {
  await app.worker();
  serve({ fetch: web.fetch, hostname: "127.0.0.1", port: 3000 });
}
