// Packs the built SDK, and a package with the programs for each platform.
// usage: node scripts/pack.js OUTPUT PLATFORM=FOLDER…     FOLDER has a static ff, or ff and ff-server.

import { execFileSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";

const PLATFORMS = ["linux-x64", "linux-arm64", "win32-x64", "darwin-arm64", "darwin-x64"];
const SYSTEMS = { linux: "Linux", win32: "Windows", darwin: "macOS" };
const root = join(import.meta.dirname, "..");
const [output, ...platforms] = process.argv.slice(2);
const manifest = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
const { version, license } = manifest;

function pack(fields, files) {
  const folder = mkdtempSync(join(tmpdir(), "flowfabric-pack-"));
  for (const [name, source] of Object.entries(files)) cpSync(source, join(folder, name), { recursive: true });
  cpSync(join(process.env.SOURCE_DIR ?? join(root, "../.."), "LICENSE"), join(folder, "LICENSE"));
  writeFileSync(join(folder, "package.json"), JSON.stringify(fields, null, 2));
  execFileSync("npm", ["pack", "--silent", "--pack-destination", resolve(output)], { cwd: folder, stdio: "inherit" });
  rmSync(folder, { recursive: true });
}

mkdirSync(output, { recursive: true });
for (const [platform, folder] of platforms.map((word) => word.split("="))) {
  const [os, arch] = platform.split("-");
  const [ff, server] = os === "win32" ? ["ff.exe", "ff-server.exe"] : ["ff", "ff-server"];
  if (!PLATFORMS.includes(platform) || !existsSync(join(folder, ff)))
    throw new Error(`no ff for ${platform} in ${folder}`);
  const names = [ff, server, "THIRD-PARTY-NOTICES"].filter((name) => existsSync(join(folder, name)));
  const description = `The FlowFabric server and command line for ${SYSTEMS[os]} on ${arch}`;
  const fields = { name: `@flowfabric/${platform}`, version, description, license, os: [os], cpu: [arch] };
  const files = Object.fromEntries(names.map((name) => [name, join(folder, name)]));
  pack({ ...fields, bin: { ff }, preferUnplugged: true }, files);
}

// Only the packed manifest names the platform packages, so that an installation from git asks no registry for them.
const optionalDependencies = Object.fromEntries(PLATFORMS.map((platform) => [`@flowfabric/${platform}`, version]));
pack(
  { ...manifest, optionalDependencies, scripts: undefined, devDependencies: undefined, prettier: undefined },
  { dist: join(root, "dist"), "README.md": join(root, "README.md") },
);
