// The real oauth2-proxy, configured from the block in doc/guides/security.md, and an identity provider for it.
import { execFileSync, spawn } from 'node:child_process';
import { createHash, generateKeyPairSync, randomBytes, sign } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { text } from 'node:stream/consumers';

const GROUPS = { ada: ['staff', 'finance'], pat: ['platform'], guest: ['staff'] };
const encode = (value) => Buffer.from(JSON.stringify(value)).toString('base64url');

/** Returns the request handler of an OpenID Connect provider, whose sign-in page has a link for each user. */
export function identityProvider() {
  const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const grants = new Map();
  const signInLink = (user, query) => {
    const code = randomBytes(16).toString('hex');
    grants.set(code, { user, query });
    const callback = `${query.get('redirect_uri')}?${new URLSearchParams({ code, state: query.get('state') })}`;
    return `<a href="${callback}">Sign in as ${user}</a>`;
  };
  const redeem = (iss, form) => {
    const { user, query } = grants.get(form.get('code'));
    const challenge = createHash('sha256').update(form.get('code_verifier')).digest('base64url');
    if (challenge !== query.get('code_challenge')) return { error: 'invalid_grant' };
    const exp = Math.floor(Date.now() / 1000) + 3600;
    const person = { sub: user, email: `${user}@example.com`, email_verified: true, groups: GROUPS[user] };
    const claims = { iss, aud: query.get('client_id'), nonce: query.get('nonce') ?? undefined, exp, ...person };
    const content = `${encode({ alg: 'RS256', kid: 'test' })}.${encode(claims)}`;
    const id_token = `${content}.${sign('sha256', Buffer.from(content), privateKey).toString('base64url')}`;
    return { id_token, access_token: user, token_type: 'Bearer', expires_in: 3600 };
  };
  return async (request, response) => {
    const issuer = `http://${request.headers.host}`;
    const { pathname, searchParams } = new URL(request.url, issuer);
    const reply = (type, body) => response.writeHead(200, { 'Content-Type': type }).end(body);
    const replyJson = (value) => reply('application/json', JSON.stringify(value));
    if (pathname === '/authorize') {
      const links = Object.keys(GROUPS).map((user) => signInLink(user, searchParams));
      return reply('text/html', links.join(' '));
    }
    if (pathname === '/token') return replyJson(redeem(issuer, new URLSearchParams(await text(request))));
    if (pathname === '/keys') return replyJson({ keys: [{ ...publicKey.export({ format: 'jwk' }), kid: 'test' }] });
    if (pathname !== '/.well-known/openid-configuration') return response.writeHead(404).end();
    replyJson({
      issuer,
      authorization_endpoint: `${issuer}/authorize`,
      token_endpoint: `${issuer}/token`,
      jwks_uri: `${issuer}/keys`,
      id_token_signing_alg_values_supported: ['RS256'],
      code_challenge_methods_supported: ['S256'],
    });
  };
}

/** Only the addresses and the secret's file differ from `settings`, and cookies are allowed without HTTPS. */
export function startOauth2Proxy(folder, settings, { port, origin, issuer }) {
  const install = `${process.env.SOURCE_DIR}/tool/conda-path`;
  const programs = execFileSync(install, ['oauth2-proxy'], { encoding: 'utf8' }).trim();
  const local = settings
    .replace('127.0.0.1:4180', `127.0.0.1:${port}`)
    .replace('https://login.example.com', issuer)
    .replace('https://runs.example.com', origin)
    .replace('/etc/oauth2-proxy', folder);
  if (local.includes('https://')) throw new Error(`the settings name an address that isn't local:\n${local}`);
  writeFileSync(`${folder}/client-secret`, randomBytes(16).toString('hex'));
  writeFileSync(`${folder}/oauth2-proxy.toml`, `${local}cookie_secure = false\n`);
  return spawn(`${programs}/oauth2-proxy`, ['--config', `${folder}/oauth2-proxy.toml`], {
    env: { OAUTH2_PROXY_COOKIE_SECRET: randomBytes(16).toString('hex') },
    stdio: ['ignore', 'ignore', 'inherit'],
  });
}
