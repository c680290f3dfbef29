// Builds three files with fixed names, which ff-server embeds. The page refers to the other two with their digests, so
// that browsers can cache them.
import { createHash } from 'node:crypto';
import { defineConfig, type Plugin } from 'vite';

const digests: Plugin = {
  name: 'digests',
  enforce: 'post',
  generateBundle(_options, bundle) {
    const page = bundle['index.html'];
    if (page?.type !== 'asset') return;
    let html = String(page.source);
    for (const [name, file] of Object.entries(bundle)) {
      if (file === page) continue;
      const text = file.type === 'chunk' ? file.code : file.source;
      const digest = createHash('sha256').update(text).digest('hex').slice(0, 12);
      html = html.replace(name, `${name}?${digest}`);
    }
    page.source = html.replaceAll(' crossorigin', '');
  },
};

const server = process.env.FF_URL ?? 'http://127.0.0.1:9090';

export default defineConfig({
  base: './',
  plugins: [digests],
  server: { proxy: { '/v1': server, '/readyz': server, '/healthz': server } },
  build: {
    target: 'es2022',
    assetsInlineLimit: 0,
    modulePreload: { polyfill: false },
    rolldownOptions: {
      output: {
        entryFileNames: 'console/app.js',
        assetFileNames: 'console/app[extname]',
        codeSplitting: false,
      },
    },
  },
});
