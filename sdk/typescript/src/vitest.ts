// The entry point `flowfabric/vitest`. It doesn't import Vitest, so it works with every version that has fixtures.

import type { App } from "./app.js";
import { BadValue } from "./client/errors.js";
import { TestApp, type TestAppOptions } from "./testing.js";

type Fixture = (context: object, use: (value: TestApp) => Promise<void>) => Promise<void>;

/** The fixtures that `fixtures` adds to a test's context. */
export interface Fixtures {
  /** The test's store and clock. */
  flowfabric: TestApp;
}

const inUse = new WeakSet<App>();

/** Pass the result to `test.extend`. Every test then has a `TestApp` of its own, even if it doesn't name the fixture. */
export function fixtures(app: App, options?: TestAppOptions): { flowfabric: [Fixture, { auto: true }] } {
  // Vitest reads the dependencies of a fixture from the pattern of its first parameter.
  const flowfabric: Fixture = async ({}, use) => {
    if (inUse.has(app)) {
      throw new BadValue("app", "another test is using it", "run the tests of one app without `concurrent`");
    }
    inUse.add(app);
    try {
      const test = await TestApp.start(app, options);
      await use(test).finally(() => test.close());
    } finally {
      inUse.delete(app);
    }
  };
  return { flowfabric: [flowfabric, { auto: true }] };
}
