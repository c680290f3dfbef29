// An ff-server behind nginx, both configured from the blocks in doc/guides/security.md.
import { spawn } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { until } from './harness.mjs';
import { Server, stopProcess } from './server.mjs';

const guide = readFileSync(`${process.env.SOURCE_DIR}/doc/guides/security.md`, 'utf8');
const blockOf = (language) => guide.split(`\`\`\`${language}\n`)[1].split('```')[0];
const sha256 = (text) => createHash('sha256').update(text).digest('hex');

const GROUPS = { ada: 'staff,finance', pat: 'platform', guest: 'staff' };

/** Stands in for oauth2-proxy and the identity provider. The cookie is the user's name. */
function authenticate(request, response) {
  const { pathname, searchParams } = new URL(request.url, 'http://127.0.0.1');
  const [, user] = /\buser=(\w+)/.exec(request.headers.cookie ?? '') ?? [];
  if (request.headers['x-flowfabric-proxy-secret']) return response.writeHead(500).end('received the secret');
  if (pathname === '/oauth2/start') {
    const links = Object.keys(GROUPS).map((name) => `<a href="callback?user=${name}">Sign in as ${name}</a>`);
    return response.writeHead(200, { 'Content-Type': 'text/html' }).end(links.join(' '));
  }
  if (pathname === '/oauth2/callback')
    return response.writeHead(302, { 'Set-Cookie': `user=${searchParams.get('user')}; Path=/`, Location: '/' }).end();
  if (!user) return response.writeHead(401).end();
  response.writeHead(202, { 'X-Auth-Request-Email': `${user}@example.com`, 'X-Auth-Request-Groups': GROUPS[user] });
  response.end();
}

async function listen(handler) {
  const listener = createServer(handler).listen(0, '127.0.0.1');
  await once(listener, 'listening');
  return listener;
}

function startNginx(folder, port, settings) {
  const paths = ['client_body', 'proxy', 'fastcgi', 'scgi', 'uwsgi'].map((name) => `${name}_temp_path temp;`);
  const http = `access_log off; ${paths.join(' ')} server { listen 127.0.0.1:${port};\n${settings}}`;
  writeFileSync(`${folder}/nginx.conf`, `daemon off; pid nginx.pid; error_log stderr; events {} http { ${http} }`);
  const env = { PATH: `${process.env.PATH}:/usr/sbin` };
  return spawn('nginx', ['-p', folder, '-c', 'nginx.conf', '-e', 'stderr'], { env, stdio: 'inherit' });
}

/** Calls `run` with the server and the origin of its proxy. */
export async function withProxy(run) {
  const folder = mkdtempSync(`${tmpdir()}/ff-sign-in-`);
  chmodSync(folder, 0o711); // nginx's workers may run as another user
  const [provider, reserved] = [await listen(authenticate), await listen()];
  const { port } = reserved.address();
  const [origin, secret] = [`http://127.0.0.1:${port}`, randomBytes(32).toString('hex')];
  const proxy = { ...JSON.parse(blockOf('json')).proxy, origin, secret_hashes: [sha256(secret)] };
  const tokens = [{ name: 'deploy', hashes: [sha256('administrator')], scopes: 'administrator' }];
  writeFileSync(`${folder}/access.json`, JSON.stringify({ tokens, proxy }));
  const server = new Server(`sqlite:${folder}/store.db`, { FF_ACCESS_FILE: `${folder}/access.json` });
  let nginx;
  try {
    await server.start();
    const ports = { 9090: server.port, 4180: provider.address().port };
    const settings = blockOf('nginx').replace(/:(9090|4180);/g, (_, documented) => `:${ports[documented]};`);
    await once(reserved.close(), 'close');
    nginx = startNginx(folder, port, settings.replace('PROXY_SECRET', secret));
    await until('nginx is listening', () => fetch(`${origin}/oauth2/start`).catch(() => false));
    await run({ server, origin });
  } finally {
    await stopProcess(nginx, 'SIGTERM');
    await server.stop();
    provider.close();
    rmSync(folder, { recursive: true });
  }
}
