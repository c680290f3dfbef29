import "reflect-metadata";
import { existsSync, writeFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { Module } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { App } from "flowfabric";

const database = {
  state: "open",
  onModuleDestroy() {
    this.state = "closed";
    console.log("database closed");
  },
};

const app = new App("app.db");
app.task("slow", (task) =>
  task.step("query", async () => {
    writeFileSync("started", "");
    while (!existsSync("go")) await setTimeout(20);
    return `the database is ${database.state}`;
  }),
);

// JavaScript has no decorator syntax, so these are plain calls.
class DatabaseModule {}
Module({ providers: [{ provide: "database", useValue: database }] })(DatabaseModule);
class AppModule {}
Module({ imports: [DatabaseModule], providers: [{ provide: "worker", useValue: app.lifespan() }] })(AppModule);

const nest = await NestFactory.create(AppModule, { logger: false });
if (process.argv[2] === "shutdown hooks") nest.enableShutdownHooks();
await nest.listen(0, "127.0.0.1");
process.stdin.resume().on("end", () => nest.close());
