// `npx` and `npm run` start a command through a shell, and forward SIGTERM only to that shell. Debian's shell then
// exits without passing the signal on.

const POLL_MS = 200;
const BACKGROUND = /(?<![&>])&(?![&>])|\b(nohup|setsid)\b/;
const launcherPid = process.ppid;

/** Calls `stop` when the shell of a package manager exits, if that shell runs this command in the foreground. */
export function onLauncherExit(stop: () => void): void {
  const script = process.env.npm_lifecycle_script ?? "";
  if (!/\bflowfabric\b/.test(script) || BACKGROUND.test(script)) return;
  const timer = setInterval(() => {
    if (process.ppid === launcherPid) return;
    clearInterval(timer);
    stop();
  }, POLL_MS).unref();
}
