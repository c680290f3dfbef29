import { App, captureLog, logContext } from "flowfabric";
import pino from "pino";
import winston from "winston";

const pinoLogger = pino({
  mixin: logContext,
  hooks: {
    logMethod(values, method) {
      captureLog(...values);
      method.apply(this, values);
    },
  },
});

const withRun = winston.format((record) => {
  captureLog(`${record.level}: ${record.message}`);
  return Object.assign(record, logContext());
});
const winstonLogger = winston.createLogger({
  format: winston.format.combine(withRun(), winston.format.json()),
  transports: [new winston.transports.Console()],
});
winstonLogger.info("outside");

export const app = new App("app.db");

async function write(task) {
  console.info("before the wait");
  await task.sleep("wait", 1);
  await task.step("fails", () => Promise.reject(new Error("the SDK logs this"))).catch(() => undefined);
  await task.step("write", () => {
    console.error("from console", { a: 1 });
    pinoLogger.info("from pino %d", 2);
    winstonLogger.info("from winston");
  });
}

app.task("captured", { captureLogs: true }, write);
app.task("isolated", { captureLogs: true, isolation: "process" }, write);
app.task("private", write);
