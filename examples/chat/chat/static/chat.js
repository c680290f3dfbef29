// The page is a function of the run's stream, so a reload or a second tab shows the same conversation.
const RECONNECT_MS = 2000;
const [log, error, composer, input] = ['messages', 'error', 'composer', 'text'].map((id) => document.getElementById(id));

if (!location.hash) history.replaceState(null, '', `#${crypto.randomUUID()}`);
const base = `/conversations/${encodeURIComponent(location.hash.slice(1))}`;

const queued = new Map(); // the text of each message that the agent hasn't read yet, by ID
let events = []; // the stream so far, without the events that a reset has discarded
let run = null;
let lastEventId = 0;
let isFollowing = false;

function applyEvent(event) {
  if (event.reset) {
    events = events.filter((old) => old.step !== event.step || old.key !== event.key || old.id < event.discard_from);
    return;
  }
  events.push(event);
  if (event.value.type === 'user') queued.delete(event.value.id);
}

/** Resolves to true if the run has finished, and to false if the stream needs a new token. */
function readStream(url) {
  return new Promise((resolve) => {
    const source = new EventSource(`${url}&verify=true&after=${lastEventId}`);
    const close = (hasFinished) => {
      source.close();
      resolve(hasFinished);
    };
    source.onmessage = (message) => {
      lastEventId = message.lastEventId;
      applyEvent(JSON.parse(message.data));
      render();
    };
    source.addEventListener('end', () => close(true));
    source.addEventListener('failure', ({ data }) => {
      if (JSON.parse(data).code === 'stream_diverged') [events, lastEventId] = [[], 0];
      close(false);
    });
    // After a network error, EventSource reconnects and resumes automatically. After an HTTP error, it stays closed.
    source.onerror = () => source.readyState === EventSource.CLOSED && close(false);
  });
}

async function follow() {
  if (isFollowing) return;
  isFollowing = true;
  for (;;) {
    const response = await fetch(`${base}/stream`).catch(() => null);
    let isIdle = response?.status === 404;
    if (response?.ok) {
      const stream = await response.json();
      if (stream.run !== run) [run, events, lastEventId] = [stream.run, [], 0];
      isIdle = await readStream(stream.url);
    }
    if (isIdle && queued.size === 0) break; // otherwise, the queued messages start a new run
    await new Promise((resolve) => setTimeout(resolve, RECONNECT_MS));
  }
  isFollowing = false;
}

async function post(path, body) {
  const request = { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(body) };
  const response = await fetch(`${base}/${path}`, request).catch(() => null);
  error.textContent = response?.ok ? '' : `The request failed (${response?.status ?? 'no connection'}).`;
  return Boolean(response?.ok);
}

// All text goes through textContent or append, so the browser never parses it as HTML.
function createElement(tag, properties) {
  return Object.assign(document.createElement(tag), properties);
}

function createApprovalButton(name, label, approved) {
  return createElement('button', { textContent: label, onclick: () => post(`approvals/${name}`, { approved }) });
}

function render() {
  const bubbles = [];
  for (const event of events) {
    const { type, text, name } = event.value;
    if (type === 'token' && bubbles.at(-1)?.className === 'answer') {
      bubbles.at(-1).append(text);
      continue;
    }
    const bubble = createElement('div', { className: type === 'token' ? 'answer' : type, textContent: text });
    if (type === 'approval' && event === events.at(-1)) {
      bubble.append(createApprovalButton(name, 'Approve', true), createApprovalButton(name, 'Reject', false));
    }
    bubbles.push(bubble);
  }
  for (const text of queued.values()) bubbles.push(createElement('div', { className: 'queued', textContent: text }));
  log.replaceChildren(...bubbles);
  log.scrollTop = log.scrollHeight;
}

composer.onsubmit = async (submit) => {
  submit.preventDefault();
  const message = { id: crypto.randomUUID(), text: input.value };
  input.value = '';
  queued.set(message.id, message.text);
  render();
  if (await post('messages', message)) return follow();
  queued.delete(message.id);
  input.value ||= message.text;
  render();
};

follow();
