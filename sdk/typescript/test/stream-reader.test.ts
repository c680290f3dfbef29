import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { Client } from "flowfabric/client";

test("a reader resumes with the digest and reports a full stream", async (t) => {
  const responses: [number, string][] = [
    [200, 'id: 1-0123abcd\ndata: {"id":1,"value":"a"}\n\n'],
    [200, 'id: 2\ndata: {"id":2,"value":"b"}\n\nevent: end\ndata: {"status":"completed","truncated":true}\n\n'],
  ];
  const queries: unknown[] = [];
  const server = createServer((request, response) => {
    const [status, body] = responses.shift() ?? [404, "{}"];
    queries.push(request.url?.split("?")[1]);
    response.writeHead(status, { connection: "close" }).end(body);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const run = new Client(`http://127.0.0.1:${(server.address() as AddressInfo).port}`).run("answer");
  const ids: number[] = [];
  const read = async () => {
    for await (const event of run.stream()) ids.push(event.id);
  };
  await assert.rejects(read, { code: "retention_limit_exceeded" });
  assert.deepEqual(ids, [1, 2]);
  assert.deepEqual(queries, ["verify=true&after=0", "verify=true&after=1-0123abcd"]);
});
