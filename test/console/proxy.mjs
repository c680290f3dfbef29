// ff-servers behind nginx, configured as the guides describe: for sign-in, and as a load balancer.
import { spawn } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { until } from './harness.mjs';
import { identityProvider, startOauth2Proxy } from './oauth2-proxy.mjs';
import { Server, startPostgres, stopProcess } from './server.mjs';

const readSource = (path) => readFileSync(`${process.env.SOURCE_DIR}/${path}`, 'utf8');
const blockOf = (language) => readSource('doc/guides/security.md').split(`\`\`\`${language}\n`)[1].split('```')[0];
const sha256 = (text) => createHash('sha256').update(text).digest('hex');
const TEMPORARY_PATHS = ['client_body', 'proxy', 'fastcgi', 'scgi', 'uwsgi'].map((name) => `${name}_temp_path temp;`);

async function listen(handler) {
  const listener = createServer(handler).listen(0, '127.0.0.1');
  await once(listener, 'listening');
  return listener;
}

async function freePort() {
  const listener = await listen();
  const { port } = listener.address();
  await once(listener.close(), 'close');
  return port;
}

const untilListening = (name, port) =>
  until(`${name} is listening`, () =>
    fetch(`http://127.0.0.1:${port}/ping`, { redirect: 'manual' }).catch(() => false),
  );

/** `ports` maps the ports in the documented settings to the real ones. */
async function startNginx(stack, folder, settings, ports) {
  const local = settings
    .replace(/127\.0\.0\.1:(\d+)/g, (_, documented) => `127.0.0.1:${ports[documented]}`)
    .replace('http {', `http { ${TEMPORARY_PATHS.join(' ')}`);
  writeFileSync(`${folder}/nginx.conf`, `daemon off; pid nginx.pid; error_log stderr crit;\n${local}`);
  const env = { PATH: `${process.env.PATH}:/usr/sbin` };
  const nginx = spawn('nginx', ['-p', folder, '-c', 'nginx.conf', '-e', 'stderr'], { env, stdio: 'inherit' });
  stack.defer(() => stopProcess(nginx, 'SIGTERM'));
  await untilListening('nginx', ports[8080]);
}

function createFolder(stack) {
  const folder = mkdtempSync(`${tmpdir()}/ff-proxy-`);
  chmodSync(folder, 0o711); // nginx's workers may run as another user
  stack.defer(() => rmSync(folder, { recursive: true }));
  return folder;
}

/** Calls `run` with a server, and the origin at which nginx and oauth2-proxy sign its users in. */
export async function withSignIn(run) {
  await using stack = new AsyncDisposableStack();
  const folder = createFolder(stack);
  const provider = stack.adopt(await listen(identityProvider()), (listener) => listener.close());
  const [port, authPort] = await Promise.all([freePort(), freePort()]);
  const [origin, secret] = [`http://127.0.0.1:${port}`, randomBytes(32).toString('hex')];
  const proxy = { ...JSON.parse(blockOf('json')).proxy, origin, secret_hashes: [sha256(secret)] };
  const tokens = [{ name: 'deploy', hashes: [sha256('administrator')], scopes: 'administrator' }];
  writeFileSync(`${folder}/access.json`, JSON.stringify({ tokens, proxy }));
  const server = stack.use(new Server(`sqlite:${folder}/store.db`, { FF_ACCESS_FILE: `${folder}/access.json` }));
  await server.start();

  const issuer = `http://127.0.0.1:${provider.address().port}`;
  const oauth2Proxy = startOauth2Proxy(folder, blockOf('toml'), { port: authPort, origin, issuer });
  stack.defer(() => stopProcess(oauth2Proxy, 'SIGTERM'));
  await untilListening('oauth2-proxy', authPort);
  const settings = blockOf('nginx').replace('PROXY_SECRET', secret);
  const whole = `events {} http { access_log off; server { listen 127.0.0.1:8080;\n${settings}}}`;
  await startNginx(stack, folder, whole, { 8080: port, 9090: server.port, 4180: authPort });
  await run({ server, origin });
}

/** Calls `run` with two servers that share a PostgreSQL database, and the origin of packaging/nginx.conf. */
export async function withTwoServers(run) {
  await using stack = new AsyncDisposableStack();
  const url = await startPostgres(stack);
  const servers = [stack.use(new Server(url)), stack.use(new Server(url))];
  for (const server of servers) await server.start();
  const port = await freePort();
  const ports = { 8080: port, 9091: servers[0].port, 9092: servers[1].port };
  await startNginx(stack, createFolder(stack), readSource('packaging/nginx.conf'), ports);
  await run({ servers, origin: `http://127.0.0.1:${port}` });
}
