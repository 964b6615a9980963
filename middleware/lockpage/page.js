// Receives the server's updates, works the controls, and says so whenever the page is not up to date.

const MAX_SILENCE = 8000; // milliseconds without an update
const TYPING_PAUSE = 150;
const CONFIRMATION_TIME = 2000;

const HELD_BACK = {
  list: 'The order of this list is held back while you use it. Rows in italics are out of date.',
  selection: 'The selected text is held back. It is updated when you clear the selection.',
};

const root = document.documentElement;
const version = document.getElementById('footer').dataset.version;
const searchField = document.querySelector('input[type=search]');

let source, watchdog, typing;
let isPaused = false;
let query = location.search.slice(1);
let shownQuery = query;

// say sets the text of an element. Writing the same text again would end a selection, and a screen reader would repeat it.
function say(id, text) {
  const element = document.getElementById(id);
  if (element.textContent !== text) element.textContent = text;
}

function lastUpdate() {
  return document.getElementById('main').dataset.time + ' UTC';
}

// shownAge includes the offset between the two clocks, so only its changes mean something.
function shownAge() {
  return Date.now() - Date.parse(document.getElementById('main').dataset.time.replace(' ', 'T') + 'Z');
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
  let firstAge;
  source = new EventSource('?live&' + query);
  source.onmessage = event => {
    hasDelivered = true;
    if (!event.data.includes(`data-version="${version}"`)) return rejectUpdate();
    receive(event.data);
    firstAge ??= shownAge();
    if (shownAge() - firstAge > MAX_SILENCE) connect(); // Updates have piled up on a slow link.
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
  say('self', document.getElementById('main').dataset.self); // Behind a load balancer, a new stream may reach another process.
  showLost('');
  showHeldBack(heldBack);
  if (isPaused) connect();
  else expectUpdate();
}

// rejectUpdate is for one that does not fit this script and style sheet. A reload could loop during a rolling deploy.
function rejectUpdate() {
  showLost('The service now runs another version of holdfast. Reload the page.');
  expectUpdate();
}

// The browser closes a stream for good if the answer is an error or a login page.
function showFailure() {
  const isRefused = source.readyState === EventSource.CLOSED;
  showLost(isRefused ? 'The service or a proxy answers with an error.' : 'Connection lost. The service does not answer.');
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
  showLost('');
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
