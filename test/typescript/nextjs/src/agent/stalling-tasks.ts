// The example's worker, with a model that stalls in the middle of its second reply.

import { model } from "./model";

export { app } from "./tasks";

const { doStream } = model;
model.doStream = async (options) => {
  const { stream } = await doStream(options);
  const stall = new TransformStream({
    async transform(part, controller) {
      if (part.delta === " qualifies") await new Promise(() => undefined);
      controller.enqueue(part);
    },
  });
  return { stream: stream.pipeThrough(stall) };
};
