// What the cases share: their registry, the browser, and a thin wrapper around a page.
import { createRequire } from 'node:module';

export const packages = createRequire(`${process.env.CONSOLE_BUILD}/`);
/** Generous, because CI runs this beside other tests. */
export const PATIENCE_MS = Number(process.env.CONSOLE_PATIENCE_MS ?? 90_000);

export const cases = [];
export const test = (name, run) => cases.push({ name, run });
/** For a case that leaves a session, a setting, a listener or a tab behind. The next case gets a new profile. */
export const testChangingBrowser = (name, run) => cases.push({ name, run, changesBrowser: true });

export const launchBrowser = () =>
  packages('playwright-core').chromium.launch({
    executablePath: process.env.BROWSER,
    args: ['--disable-quic', '--disable-gpu', '--disable-site-isolation-trials'],
    timeout: 5 * PATIENCE_MS,
  });

/** Runs in each page. */
function countOpenRequests() {
  const send = fetch;
  window.openRequests = 0;
  window.fetch = (...request) => (window.openRequests++, send(...request).finally(() => window.openRequests--));
}

/** A browser profile that is logged in as the administrator. */
export async function newProfile(browser, server, options = {}) {
  const session = JSON.stringify({ token: 'administrator', expires_at: Date.now() + 86_400_000 });
  const origins = [{ origin: server.origin, localStorage: [{ name: 'flowfabric-session', value: session }] }];
  const profile = await browser.newContext({
    viewport: { width: 1360, height: 860 },
    permissions: ['clipboard-read', 'clipboard-write'],
    storageState: { cookies: [], origins },
    ...options,
  });
  await profile.addInitScript(countOpenRequests);
  return profile;
}

export async function until(description, check) {
  for (const deadline = Date.now() + PATIENCE_MS; !(await check()); await new Promise((done) => setTimeout(done, 50)))
    if (Date.now() > deadline) throw new Error(`timed out waiting until ${description}`);
}

/** Finds things as a user does, by their role and name, and counts clicks and searches. */
export class Console {
  clicks = 0;
  searches = 0;

  constructor(page, server) {
    this.page = page;
    this.server = server;
    this.dialog = page.getByRole('dialog');
  }

  /** Loads the page afresh, so that nothing from the previous page can satisfy a wait. */
  async open(path) {
    // Another query makes the browser load a new document, in the process that it already has.
    const query = this.page.url().startsWith(`${this.server.origin}/?`) ? '' : '?';
    await this.page.goto(`${this.server.origin}/${query}#/${path}`);
    await this.loaded();
  }

  /** Changes the page without loading the script again, which is much cheaper than `open`. */
  async visit(path) {
    const go = (hash) => this.page.evaluate((to) => void (location.hash = to), hash);
    await go('/nowhere');
    await this.heading('Page not found');
    await go(`/${path}`);
    await this.page.getByText('There is no page at “/nowhere”').waitFor({ state: 'detached' });
    await this.loaded();
  }

  /** Stops the page's refreshes, as a hidden tab does, until the next `open`. Returns when its last request is done. */
  async freeze() {
    await this.page.evaluate(() => {
      Object.defineProperty(document, 'hidden', { get: () => true });
      document.dispatchEvent(new Event('visibilitychange'));
    });
    await until('no request is open', () => this.page.evaluate(() => window.openRequests === 0));
  }

  async logIn(token) {
    await this.page.getByLabel('API token').fill(token);
    await this.button('Log in').click();
  }

  async loaded() {
    await this.page.locator('h1').waitFor();
    await until('the page has loaded', async () => !(await this.page.locator('.loading').count()));
  }

  button = (name, within = this.page) => within.getByRole('button', { name, exact: typeof name === 'string' });
  link = (name, within = this.page) => within.getByRole('link', { name, exact: typeof name === 'string' });
  card = (name) => this.page.getByRole('region', { name, exact: true });
  row = (text, within = this.page) => within.getByRole('row').filter({ hasText: text });
  shows = (text, within = this.page) => within.getByText(text).first().waitFor();
  heading = (name) => this.page.getByRole('heading', { level: 1, name, exact: true }).waitFor();
  fill = (label, text) => this.dialog.getByLabel(label).first().fill(text);
  value = (name) => this.page.getByRole('group', { name, exact: true }).locator('pre').innerText();
  listedRuns = () => this.page.locator('td.title a:is(.name, .truncate)').allInnerTexts();

  async click(locator) {
    this.clicks++;
    await locator.first().click();
  }

  navigate = (name) =>
    this.click(this.link(new RegExp(`^${name}`), this.page.getByRole('navigation', { name: 'Main' })));
  press = (name) => this.click(this.button(name));
  submit = (name) => this.click(this.button(name, this.dialog));

  async confirm(name) {
    await this.submit(name);
    await this.dialog.waitFor({ state: 'detached' });
  }

  /** Presses a copy button, and returns the copied text. */
  async copy(name) {
    const read = () => this.page.evaluate(() => navigator.clipboard.readText());
    await this.page.evaluate(() => navigator.clipboard.writeText(''));
    await this.press(name);
    await until('the text is copied', read);
    return read();
  }

  async type(text) {
    this.searches++;
    await this.page.getByRole('combobox', { name: 'Search runs' }).fill(text);
  }

  async search(text) {
    await this.type(text);
    await this.page.keyboard.press('Enter');
  }

  /** Types a key, and opens the suggested run. */
  async findRun(key) {
    await this.type(key);
    await this.click(this.page.getByRole('option', { name: key }));
    await this.heading(key);
  }
}
