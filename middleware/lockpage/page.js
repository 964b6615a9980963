// Receives the server's updates, works the controls, and says so whenever the page is not up to date.

const MAX_SILENCE = 8000; // milliseconds without an update
const TYPING_PAUSE = 150;
const CONFIRMATION_TIME = 2000;

const HELD_BACK = {
  list: 'The order of this list is held back while you point at it or use it.',
  selection: 'The selected text is held back. It is updated when you clear the selection.',
};

const root = document.documentElement;
const searchField = document.querySelector('input[type=search]');

let source, watchdog, typing;
let isPaused = false;
let query = location.search.slice(1);
let shownQuery = query;

// say writes into a live region. A screen reader would repeat a text that is written again.
function say(id, text) {
  const region = document.getElementById(id);
  if (region.textContent !== text) region.textContent = text;
}

function lastUpdate() {
  return document.getElementById('main').dataset.time + ' UTC';
}

// showLost takes the reason why updates have stopped, or '' if they have not.
function showLost(reason) {
  say('lost', reason && `${reason} The last update was at ${lastUpdate()}.`);
  root.classList.toggle('lost', reason !== '');
  document.title = (reason && 'No updates · ') + document.getElementById('main').dataset.title;
}

function showHeldBack(what) {
  say('held', isPaused ? `Paused. The last update was at ${lastUpdate()}.` : HELD_BACK[what] ?? '');
}

// connect replaces the stream. Browsers open few connections to one host, so a tab that nobody sees has none.
// A paused page has one only until a search is answered.
function connect() {
  source?.close();
  clearTimeout(watchdog);
  const needsUpdate = !isPaused || query !== shownQuery;
  if (document.hidden || !needsUpdate) return;

  let hasDelivered = false;
  source = new EventSource('?live&' + query);
  source.onmessage = event => {
    hasDelivered = true;
    receive(event.data);
  };
  source.onerror = () => {
    if (!hasDelivered) showFailure(); // A stream that has worked may end, since the browser opens the next.
    hasDelivered = false;
  };
  expectUpdate();
}

function receive(html) {
  const heldBack = update(html, query !== shownQuery);
  shownQuery = query;
  showLost('');
  showHeldBack(heldBack);
  if (isPaused) connect();
  else expectUpdate();
}

// The browser closes a stream for good if the answer is an error or a login page.
function showFailure() {
  const isRefused = source.readyState === EventSource.CLOSED;
  showLost(isRefused ? 'The service or a proxy refuses updates. Reload the page to see why.' : 'Connection lost. The service does not answer.');
}

// A frozen service and a dead link leave the connection open, so only a timer can notice them.
function expectUpdate() {
  clearTimeout(watchdog);
  watchdog = setTimeout(() => {
    showFailure();
    if (source.readyState === EventSource.CONNECTING) expectUpdate();
    else connect();
  }, MAX_SILENCE);
}

function togglePause(button) {
  isPaused = !isPaused;
  button.setAttribute('aria-pressed', isPaused);
  button.textContent = isPaused ? 'Paused' : 'Pause';
  showHeldBack('');
  connect();
}

function search() {
  clearTimeout(typing);
  query = searchField.value && 'q=' + encodeURIComponent(searchField.value);
  history.replaceState(null, '', '?' + query);
  connect();
}

async function copy(button) {
  const isCopied = await writeToClipboard(button.previousElementSibling);
  button.textContent = isCopied ? 'Copied' : 'Failed';
  say('copied', isCopied ? 'The command is copied.' : 'The browser did not copy the command. It is selected, so copy it yourself.');
  setTimeout(() => {
    button.textContent = 'Copy';
    say('copied', '');
  }, CONFIRMATION_TIME);
}

// writeToClipboard leaves the text selected if it fails. Over plain HTTP only localhost has navigator.clipboard.
async function writeToClipboard(code) {
  try {
    await navigator.clipboard.writeText(code.textContent);
    return true;
  } catch {
    getSelection().selectAllChildren(code);
    const isCopied = document.execCommand('copy');
    if (isCopied) getSelection().removeAllRanges();
    return isCopied;
  }
}

document.addEventListener('visibilitychange', connect);
document.addEventListener('click', ({ target }) => {
  if (target.matches('[data-copy]')) copy(target);
  if (target.matches('[data-pause]')) togglePause(target);
});
searchField.addEventListener('input', () => {
  clearTimeout(typing);
  typing = setTimeout(search, TYPING_PAUSE);
});
searchField.form.addEventListener('submit', event => {
  event.preventDefault(); // A reload would end a pause.
  search();
});

root.classList.add('live');
connect();
